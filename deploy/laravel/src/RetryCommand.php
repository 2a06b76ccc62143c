<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Illuminate\Queue\Console\RetryCommand as LaravelRetryCommand;

/** `queue:retry`, which kicks or replaces a buried job instead of putting a copy beside it. */
final class RetryCommand extends LaravelRetryCommand
{
    protected function retryJob(mixed $job): void
    {
        $failer = $this->laravel['queue.failer'];
        if (!$failer instanceof FailedJobs || !$failer->retry($job, fn (string $text) => $this->warn($text))) {
            parent::retryJob($job);
        }
    }
}
