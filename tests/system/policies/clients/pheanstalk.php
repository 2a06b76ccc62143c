<?php
// The roles of clients.py, with pheanstalk. usage: php pheanstalk.php HOST:PORT TUBE work|crash|hold|produce
require_once 'Pheanstalk/autoload.php';

use Pheanstalk\Pheanstalk;

[, $address, $tube, $role] = $argv;
[$host, $port] = explode(':', $address);

if ($role === 'produce') {
    stream_set_blocking(STDIN, false);
    $queue = null;
    for ($n = 0; fread(STDIN, 1) === '' && !feof(STDIN); $n++) {
        while (true) {
            try {
                $queue ??= Pheanstalk::create($host, (int) $port)->useTube($tube);
                echo "put {$queue->put("pheanstalk-$n")->getId()} pheanstalk-$n\n";
                break;
            } catch (Throwable $e) {
                $queue = $e = null;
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
