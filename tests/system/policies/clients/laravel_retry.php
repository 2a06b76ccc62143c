<?php
// A Laravel application whose jobs fail while BROKEN is set. Its failed jobs are files in the folder FAILED.
// usage: QUEUE=HOST:PORT TUBE=NAME FAILED=FOLDER php laravel_retry.php put TEXT... | queue:work ... | queue:retry all
require_once 'Illuminate/autoload.php';
require_once 'Pheanstalk/autoload.php';

class Job implements Illuminate\Contracts\Queue\ShouldQueue
{
    use Illuminate\Foundation\Bus\Dispatchable;

    public function __construct(public string $text)
    {
    }

    public function handle(): void
    {
        if (getenv('BROKEN')) {
            throw new RuntimeException('broken');
        }
        echo "ran {$this->text}\n";
    }
}

// Replaces the table failed_jobs, so that the test needs no database.
class FailedJobFiles extends Illuminate\Queue\Failed\NullFailedJobProvider
{
    public function log($connection, $queue, $payload, $exception)
    {
        $id = json_decode($payload)->uuid;
        file_put_contents(getenv('FAILED') . "/$id", json_encode(compact('id', 'connection', 'queue', 'payload')));
        return $id;
    }

    public function all()
    {
        return array_map(fn ($path) => $this->find(basename($path)), glob(getenv('FAILED') . '/*'));
    }

    public function find($id)
    {
        return json_decode(file_get_contents(getenv('FAILED') . "/$id"));
    }

    public function forget($id)
    {
        return unlink(getenv('FAILED') . "/$id");
    }
}

[$host, $port] = explode(':', getenv('QUEUE'));
$app = new Illuminate\Foundation\Application(__DIR__);
$app->instance('config', new Illuminate\Config\Repository([
    'queue' => [
        'default' => 'beanstalkd',
        'connections' => ['beanstalkd' => [
            'driver' => 'beanstalkd', 'host' => $host, 'port' => (int) $port, 'queue' => getenv('TUBE'),
        ]],
    ],
    'cache' => ['default' => 'array', 'stores' => ['array' => ['driver' => 'array']]],
    'logging' => ['default' => 'stderr', 'channels' => ['stderr' => ['driver' => 'errorlog']]],
]));
$app->instance('env', 'production');
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
$app->register(Illuminate\Bus\BusServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
$app->instance('queue.failer', new FailedJobFiles());
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$app->boot();

if ($argv[1] === 'put') {
    foreach (array_slice($argv, 2) as $text) {
        Job::dispatch($text);
    }
    exit;
}

$artisan = new Illuminate\Console\Application($app, $app['events'], $app->version());
$artisan->add(new Illuminate\Queue\Console\WorkCommand($app['queue.worker'], $app['cache.store']));
$artisan->add(new Illuminate\Queue\Console\RetryCommand());
exit($artisan->run());
