<?php
// As worker.rb, with php-pda-pheanstalk. usage: php worker.php PORT
require_once 'Pheanstalk/autoload.php';

while (true) {
    try {
        $queue = Pheanstalk\Pheanstalk::create('127.0.0.1', (int) $argv[1])->watchOnly('work');
        while (true) {
            $asked = hrtime(true);
            if ($job = $queue->reserveWithTimeout(2)) {
                printf("got %s %d %d\n", $job->getData(), $asked, hrtime(true));
                usleep(5000); // the work
                $queue->delete($job);
                printf("done %s %d %d\n", $job->getData(), $asked, hrtime(true));
            }
        }
    } catch (Throwable $e) {
        $queue = $e = null;
        usleep(20000);
    }
}
