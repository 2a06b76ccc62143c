<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use DateTimeInterface;
use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\NullQueue;
use ReflectionClass;

/** Reads a property or method of a job, or of the mailable, notification, event or listener that it wraps. */
final class JobOption
{
    /** Prefers the job's own value, as when onGroup() overrides a class's default. */
    public static function get(object $job, string $name): mixed
    {
        return self::read($job, $name) ?? self::ofWrapped($job, $name);
    }

    /** Returns the deadline that a dispatch would set now. Laravel's own rule also covers #[RetryFor]. */
    public static function computeRetryUntil(object $job): ?int
    {
        $time = self::ofWrapped($job, 'retryUntil');
        // A listener's job has only the time of its dispatch. The listener's method needs the event, and has just run.
        if ($job instanceof CallQueuedListener && !method_exists($job->class, 'retryUntil')) {
            $job = self::listenerOf($job);
        }
        $time ??= (new NullQueue())->getJobExpiration($job);

        return $time instanceof DateTimeInterface ? $time->getTimestamp() : $time;
    }

    private static function ofWrapped(object $job, string $name): mixed
    {
        return match (true) {
            $job instanceof SendQueuedMailable => self::read($job->mailable, $name),
            $job instanceof SendQueuedNotifications => self::read($job->notification, $name),
            $job instanceof BroadcastEvent => self::read($job->event, $name),
            $job instanceof CallQueuedListener => self::read(self::listenerOf($job), $name, array_values($job->data)),
            default => null,
        };
    }

    private static function listenerOf(CallQueuedListener $job): object
    {
        return (new ReflectionClass($job->class))->newInstanceWithoutConstructor(); // as Laravel does
    }

    /** @param list<mixed> $arguments */
    private static function read(object $object, string $name, array $arguments = []): mixed
    {
        return $object->$name ?? (method_exists($object, $name) ? $object->$name(...$arguments) : null);
    }
}
