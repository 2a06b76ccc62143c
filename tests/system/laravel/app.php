<?php
// A Laravel application with the package, SQLite and a file cache. Its files are in the working directory.
// usage: PACKAGE=DIR CONNECTION=JSON [FAILER=DRIVER] php app.php eval CODE | ARTISAN_COMMAND...
require getenv('CBTEST_LARAVEL') ?: 'Illuminate/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Queue\ShouldQueue;

function note(string $line): void
{
    file_put_contents('notes', "$line\n", FILE_APPEND | LOCK_EX);
}

// Waits while the test keeps the file hold-PLACE.
function hold(string $place): void
{
    for ($isFirst = true; file_exists("hold-$place"); $isFirst = false) {
        $isFirst && note("held $place");
        usleep(5000); // polls until the test removes the file
        clearstatcache();
    }
}

// Fails while the file broken-NAME exists.
function work(string $name): void
{
    note("run $name");
    if ($name === 'spawn') {
        exec('(while [ -e hold-helper ]; do sleep 0.05; done) > /dev/null 2>&1 &');
    }
    hold($name);
    clearstatcache();
    if (file_exists("broken-$name")) {
        throw new RuntimeException("$name is broken" . file_get_contents("broken-$name"), 0, new Error('the cause'));
    }
}

class Task implements ShouldQueue
{
    use Illuminate\Bus\Batchable, Illuminate\Bus\Queueable, Illuminate\Queue\InteractsWithQueue;

    public $messageGroup, $tries, $maxExceptions, $timeout, $padding;
    public ?Task $next = null;
    public int $seconds = 0;

    public function __construct(public string $name, mixed ...$options)
    {
        foreach ($options as $option => $value) {
            $this->$option = $value;
        }
    }

    public function handle(): void
    {
        $this->next && dispatch($this->next);
        if ($this->name === 'greedy') {
            ini_set('memory_limit', '64M');
            for ($all = []; true; $all[] = str_repeat('x', 4000));
        }
        sleep($this->seconds); // a long job
        work($this->name);
    }

    public function failed(): void
    {
        note("failed $this->name");
        hold('failed');
    }
}

class Unique extends Task implements Illuminate\Contracts\Queue\ShouldBeUnique
{
}

class Limited extends Task
{
    public function retryUntil(): DateTimeInterface
    {
        return now()->addHour();
    }
}

class Secret extends Limited implements Illuminate\Contracts\Queue\ShouldBeEncrypted
{
}

#[Illuminate\Queue\Attributes\Queue('reports'), Illuminate\Queue\Attributes\Connection('other')]
class Attributed extends Task
{
}

class Postponed extends Task
{
    public function __construct(string $name)
    {
        parent::__construct($name, queue: 'postponed', connection: 'other', delay: 600);
    }
}

class SelfQueueing extends Task
{
    public function queue(Illuminate\Contracts\Queue\Queue $queue): void
    {
        $queue->pushOn('own', $this);
    }
}

class Letter extends Illuminate\Mail\Mailable
{
    use Illuminate\Bus\Queueable;

    public function messageGroup(): string
    {
        return 'mail';
    }
}

class Notice extends Illuminate\Notifications\Notification implements ShouldQueue
{
    use Illuminate\Bus\Queueable;

    public function via(): array
    {
        return ['mail'];
    }

    public function messageGroup(): string
    {
        return 'notice';
    }
}

class Ordered
{
    public string $shop = 'shop';
}

class Listener implements ShouldQueue
{
    public function handle(Ordered $event): void
    {
        work('listener');
    }

    public function messageGroup(Ordered $event): string
    {
        return $event->shop;
    }

    public function retryUntil(): DateTimeInterface
    {
        return now()->addHour();
    }
}

#[Illuminate\Queue\Attributes\RetryFor(3600)]
class Patient extends Task
{
}

#[Illuminate\Queue\Attributes\RetryFor(3600)]
class PatientLetter extends Letter
{
    public function send($mailer): void
    {
        work('letter');
    }
}

#[Illuminate\Queue\Attributes\RetryFor(3600)]
class PatientNotice extends Notice
{
    public function via(): array
    {
        return [self::class]; // its own channel
    }

    public function send(): void
    {
        work('notice');
    }
}

#[Illuminate\Queue\Attributes\RetryFor(3600)]
class PatientListener implements ShouldQueue
{
    public function handle(): void
    {
        work('listener');
    }
}

class Tenant extends Illuminate\Database\Eloquent\Model
{
    protected $attributes = ['id' => 7];
}

class Handler implements ExceptionHandler
{
    public function report(Throwable $e): void
    {
        note('reported ' . $e::class . ' ' . strtok($e->getMessage(), "\n"));
    }

    public function shouldReport(Throwable $e): bool
    {
        return true;
    }

    public function render($request, Throwable $e): void
    {
    }

    public function renderForConsole($output, Throwable $e): void
    {
        echo $e, "\n";
    }
}

class Kernel extends Illuminate\Foundation\Console\Kernel
{
    protected $bootstrappers = [];
}

// As in a real application, a warning is an exception.
set_error_handler(function (int $level, string $text, string $file, int $line): bool {
    $isOurs = $level !== E_DEPRECATED || str_starts_with($file, getenv('PACKAGE'));
    return $isOurs && error_reporting() & $level ? throw new ErrorException($text, 0, $level, $file, $line) : true;
}, E_ALL & ~E_USER_DEPRECATED);
error_reporting(E_ALL & ~E_USER_DEPRECATED);

$package = json_decode(file_get_contents(getenv('PACKAGE') . '/composer.json'), true);
foreach ($package['autoload']['psr-4'] as $prefix => $folder) {
    spl_autoload_register(function (string $class) use ($prefix, $folder): void {
        if (str_starts_with($class, $prefix)) {
            require getenv('PACKAGE') . "/$folder" . substr($class, strlen($prefix)) . '.php';
        }
    });
}

$app = new Illuminate\Foundation\Application(getcwd());
$app->instance('env', 'production');
$app->instance('config', new Illuminate\Config\Repository([
    'app' => ['key' => str_repeat('k', 32), 'cipher' => 'AES-256-CBC', 'timezone' => 'UTC'],
    'queue' => [
        'default' => 'main',
        'connections' => [
            'main' => $connection = json_decode(getenv('CONNECTION'), true),
            'other' => ['retry_after' => 45] + $connection,
        ],
        'failed' => ['driver' => getenv('FAILER') ?: 'database-uuids', 'database' => 'db', 'table' => 'failed_jobs'],
        'batching' => ['database' => 'db', 'table' => 'job_batches'],
    ],
    'database' => ['default' => 'db', 'connections' => ['db' => ['driver' => 'sqlite', 'database' => realpath('db')]]],
    'cache' => ['default' => 'file', 'stores' => ['file' => ['driver' => 'file', 'path' => 'cache']]],
    'view' => ['paths' => [], 'compiled' => '.'],
]));
$app->singleton(ExceptionHandler::class, Handler::class);
$app->singleton(Illuminate\Contracts\Console\Kernel::class, Kernel::class);
$app->bind('Illuminate\Contracts\Foundation\MaintenanceMode', 'Illuminate\Foundation\FileBasedMaintenanceMode');
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
foreach (['Filesystem', 'Database', 'Encryption', 'Cache', 'Bus', 'View', 'Mail'] as $part) {
    $app->register("Illuminate\\$part\\{$part}ServiceProvider");
}
array_map([$app, 'register'], [
    Illuminate\Notifications\NotificationServiceProvider::class,
    ...$package['extra']['laravel']['providers'],
    // Laravel defers these, so they follow the package.
    Illuminate\Queue\QueueServiceProvider::class,
    Illuminate\Foundation\Providers\ConsoleSupportServiceProvider::class,
]);
$app->boot();
$app['events']->listen(Ordered::class, Listener::class);
$app['events']->listen(Illuminate\Queue\Events\JobRetryRequested::class, fn () => hold('retry'));
$app['events']->listen(
    Illuminate\Database\Events\QueryExecuted::class,
    fn ($query) => str_starts_with($query->sql, 'insert into "failed_jobs"') ? hold('row') : null
);
if (getenv('HOURS')) {
    Illuminate\Support\Carbon::setTestNow(now()->addHours((int) getenv('HOURS')));
}

if ($argv[1] === 'eval') {
    foreach (['Bus', 'DB', 'Event', 'Notification', 'Queue'] as $facade) {
        class_alias("Illuminate\\Support\\Facades\\$facade", $facade);
    }
    file_put_contents($script = tempnam('.', 'code'), "<?php $argv[2];"); // closures are serialized from their file
    require $script;
    exit;
}
exit($app[Illuminate\Contracts\Console\Kernel::class]->handle(
    new Symfony\Component\Console\Input\ArgvInput(),
    new Symfony\Component\Console\Output\ConsoleOutput(),
));
