<?php
// A Laravel application in one file, with the stock driver (Debian: php-laravel-framework, php-pda-pheanstalk).
// usage: php laravel.php put TEXT... | queue:work [--tries=N]
// A real application needs only the job class and the 'beanstalkd' connection, in config/queue.php.
require_once 'Illuminate/autoload.php';
require_once 'Pheanstalk/autoload.php';

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Bus\Dispatchable;

class SendEmail implements ShouldQueue
{
    use Dispatchable, \Illuminate\Bus\Queueable;

    public function __construct(public string $text)
    {
    }

    public function handle(): void
    {
        if ($this->text === 'fail') {
            throw new RuntimeException('the mail server refused it'); // Laravel retries up to --tries
        }
        echo "sending {$this->text}\n"; // the work, which must be safe to repeat
    }
}

[$host, $port] = explode(':', getenv('QUEUE') ?: '127.0.0.1:11300');
$app = new Illuminate\Foundation\Application(__DIR__);
$app->instance('config', new Illuminate\Config\Repository([
    'queue' => [
        'default' => 'beanstalkd',
        'connections' => ['beanstalkd' => [
            'driver' => 'beanstalkd',
            'host' => $host,
            'port' => (int) $port,
            'queue' => 'emails',
            'retry_after' => 90, // the TTR, which must be longer than the slowest job
            'block_for' => (int) getenv('BLOCK_FOR'), // seconds to wait in each reserve
        ]],
        'failed' => ['driver' => 'null'],
    ],
    'cache' => ['default' => 'array', 'stores' => ['array' => ['driver' => 'array']]],
    'logging' => ['default' => 'stderr', 'channels' => ['stderr' => ['driver' => 'errorlog']]],
]));
$app->instance('env', 'production');
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
$app->register(Illuminate\Bus\BusServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$app->boot();

if (($argv[1] ?? '') === 'put') {
    foreach (array_slice($argv, 2) as $text) {
        SendEmail::dispatch($text);
    }
    exit;
}

$artisan = new Illuminate\Console\Application($app, $app['events'], $app->version());
$artisan->add(new Illuminate\Queue\Console\WorkCommand($app['queue.worker'], $app['cache.store']));
exit($artisan->run());
