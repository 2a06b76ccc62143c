<?php
// The same as beaneater.rb.
// usage: php pheanstalk.php NAME STOP
require_once 'Pheanstalk/autoload.php';

[, $name, $stop] = $argv;
$queue = Pheanstalk\Pheanstalk::create('127.0.0.1');
$queue->useTube('work')->watchOnly('work');
for ($n = 1; !file_exists($stop); $n++) {
    $queue->put("$name-$n", 65536, 0, 600);
    echo "put $name-$n\n";
    $job = $queue->reserve();
    echo "done {$job->getData()}\n";
    usleep(20000);
    $queue->touch($job);
    $queue->delete($job);
}
