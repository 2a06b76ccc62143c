<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Illuminate\Queue\Console\RetryCommand as LaravelRetryCommand;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Queue\QueueManager;
use Illuminate\Support\ServiceProvider as LaravelServiceProvider;

final class ServiceProvider extends LaravelServiceProvider
{
    public function register(): void
    {
        $this->callAfterResolving('queue', function (QueueManager $manager): void {
            $manager->addConnector('coolbeans', fn (): Connector => new Connector());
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
    }
}
