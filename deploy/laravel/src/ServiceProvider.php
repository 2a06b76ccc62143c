<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Illuminate\Queue\Console\RetryCommand as LaravelRetryCommand;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Queue\Events\Looping;
use Illuminate\Queue\Events\WorkerStopping;
use Illuminate\Queue\QueueManager;
use Illuminate\Support\ServiceProvider as LaravelServiceProvider;

final class ServiceProvider extends LaravelServiceProvider
{
    public function register(): void
    {
        $this->callAfterResolving('queue', function (QueueManager $manager): void {
            $manager->addConnector('coolbeans', fn (): Connector => new Connector($this->app->runningInConsole()));
        });
        $this->app->extend('queue.failer', fn (object $rows, $app): FailedJobs => new FailedJobs($rows, $app));
        // Laravel 8 binds the command under the first name.
        foreach (['command.queue.retry', LaravelRetryCommand::class] as $name) {
            $this->app->extend($name, fn (): RetryCommand => new RetryCommand());
        }
    }

    public function boot(): void
    {
        $this->commands([ScheduleCommand::class]);
        $this->app['events']->listen([JobExceptionOccurred::class, JobTimedOut::class], function (object $event): void {
            if ($event->job instanceof Job) {
                $event->job->sendError($event->exception ?? 'The job has timed out.');
            }
        });
        $queue = null;
        $this->app['events']->listen(Looping::class, function (Looping $event) use (&$queue): void {
            $queue = $this->app['queue']->connection($event->connectionName);
            if ($queue instanceof Queue) {
                $queue->expectQueues(...explode(',', (string) $event->queue));
            }
        });
        $this->app['events']->listen(WorkerStopping::class, function () use (&$queue): void {
            if ($queue instanceof Queue) {
                $queue->client->close();
            }
        });
        $this->reportFatalErrors();
    }

    /** PHP throws no exception when it runs out of memory or time. */
    private function reportFatalErrors(): void
    {
        $running = null;
        $this->app['events']->listen(JobProcessing::class, function (JobProcessing $event) use (&$running): void {
            if (!$event->job instanceof Job) {
                return;
            }
            if ($running === null) {
                register_shutdown_function(function () use (&$running): void {
                    $error = error_get_last();
                    if (($error['type'] ?? 0) & (E_ERROR | E_COMPILE_ERROR) && !$running->isDeletedOrReleased()) {
                        ini_set('memory_limit', '-1');
                        $running->sendError("Fatal error: {$error['message']}\nat {$error['file']}:{$error['line']}");
                    }
                });
            }
            $running = $event->job;
        });
    }
}
