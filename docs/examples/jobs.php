<?php
// A producer and a worker with pheanstalk 4 (Debian: php-pda-pheanstalk).
// usage: php jobs.php put TEXT | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
require_once 'Pheanstalk/autoload.php';

use Pheanstalk\Pheanstalk;

// The work, which must be safe to repeat.
function send_email(string $text): void
{
    if ($text === 'fail') {
        throw new RuntimeException('the mail server refused it');
    }
    echo "sending $text\n";
}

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
    try {
        send_email($job->getData());
    } catch (Exception $e) {
        echo "job {$job->getId()} failed: {$e->getMessage()}\n";
        $queue->useTube('coolbeans.errors');
        $queue->put("error {$job->getId()} {$e->getMessage()}");
        $queue->useTube('emails');
        $queue->release($job, (int) $queue->statsJob($job)['pri']); // the tube's policy delays and limits the retries
        continue;
    }
    $queue->delete($job);
}
