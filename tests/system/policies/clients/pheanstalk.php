<?php
// The roles of clients.py, with pheanstalk.
// usage: php pheanstalk.php HOST:PORT[,...] TUBE work|crash|hold|produce [TIMEOUT]
require_once 'Pheanstalk/autoload.php';

use Pheanstalk\Contract\SocketInterface;
use Pheanstalk\Pheanstalk;
use Pheanstalk\SocketFactory;

// pheanstalk reconnects and resends once by itself, so only its factory sees every connection.
class ReportingFactory extends SocketFactory
{
    public function create(): SocketInterface
    {
        echo "connect \n";
        return parent::create();
    }
}

[, $addresses, $tube, $role] = $argv;
$addresses = explode(',', $addresses);
[$host, $port] = explode(':', $addresses[0]);

if ($role === 'produce') {
    // Only PHP's streams have a timeout for replies.
    $sockets = isset($argv[4]) ? SocketFactory::STREAM : SocketFactory::AUTODETECT;
    ini_set('default_socket_timeout', $argv[4] ?? '60');
    $failures = 0;
    stream_set_blocking(STDIN, false);
    $queue = null;
    for ($n = 0; fread(STDIN, 1) === '' && !feof(STDIN); $n++) {
        while (true) {
            try {
                $queue ??= Pheanstalk::createWithFactory(new ReportingFactory($host, (int) $port, 10, $sockets))
                    ->useTube($tube);
                echo "put {$queue->put("pheanstalk-$n")->getId()} pheanstalk-$n\n";
                break;
            } catch (Throwable $e) {
                $queue = $e = null;
                [$host, $port] = explode(':', $addresses[++$failures % count($addresses)]);
                usleep(20000); // no busy loop while the proxy restarts
            }
        }
    }
    exit;
}

$queue = Pheanstalk::create($host, (int) $port)->watchOnly($tube);
while ($job = $queue->reserveWithTimeout(0)) {
    echo "got {$job->getId()} {$queue->statsJob($job)['reserves']}\n";
    if ($role === 'hold') {
        fgets(STDIN);
    } elseif ($role === 'crash' && $job->getData() === 'poison') {
        posix_kill(getmypid(), 9);
    }
    $queue->delete($job);
}
