<?php
// A producer and a worker with pheanstalk 4 (Debian: php-pda-pheanstalk).
// usage: php jobs.php put TEXT | work
require_once 'Pheanstalk/autoload.php';

use Pheanstalk\Pheanstalk;

const MAX_ATTEMPTS = 3;

[$host, $port] = explode(':', getenv('QUEUE') ?: '127.0.0.1:11300');
$queue = Pheanstalk::create($host, (int) $port);

if ($argv[1] === 'put') {
    $job = $queue->useTube('emails')->put($argv[2], Pheanstalk::DEFAULT_PRIORITY, 0, 60);
    echo "put {$job->getId()}\n";
    exit;
}

$queue->watchOnly('emails');
while (true) {
    $job = $queue->reserveWithTimeout(10);
    if ($job === null) {
        continue;
    }
    if ((int) $queue->statsJob($job)['reserves'] > MAX_ATTEMPTS) {
        $queue->bury($job); // it has crashed its workers
        continue;
    }
    echo "sending {$job->getData()}\n"; // the work, which must be safe to repeat
    $queue->delete($job);
}
