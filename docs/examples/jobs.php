<?php
// A producer and a worker with pheanstalk 4: see ../applications/workers.md.
// usage: php jobs.php put RECIPIENT,... [DELAY] | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
require_once 'Pheanstalk/autoload.php';

use Pheanstalk\Pheanstalk;

// The work, which must be safe to repeat.
function send_email(string $recipient): void
{
    if ($recipient === 'fail') {
        throw new RuntimeException('the mail server refused it');
    }
    echo "sending $recipient\n";
}

[$host, $port] = explode(':', getenv('QUEUE') ?: '127.0.0.1:11300');
$queue = Pheanstalk::create($host, (int) $port);

if ($argv[1] === 'put') {
    $job = $queue->useTube('emails')->put($argv[2], priority: 100, delay: (int) ($argv[3] ?? 0), ttr: 60);
    echo "put {$job->getId()}\n";
    exit;
}

pcntl_async_signals(true);
pcntl_signal(SIGTERM, fn () => exit);

$queue->watchOnly('emails');
while (true) {
    // A signal would abort pheanstalk's read, so SIGTERM gets through only here, between two jobs.
    // Child processes inherit the block; stop those with SIGKILL.
    pcntl_sigprocmask(SIG_UNBLOCK, [SIGTERM]);
    pcntl_sigprocmask(SIG_BLOCK, [SIGTERM]);
    $job = $queue->reserveWithTimeout(2); // so that an idle worker notices SIGTERM
    if ($job === null) {
        continue;
    }
    try {
        foreach (explode(',', $job->getData()) as $recipient) {
            send_email($recipient);
            $queue->touch($job); // restarts the TTR
        }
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
