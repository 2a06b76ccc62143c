<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use ReflectionClass;

/** Reads a property or method of a job, or of the mailable, notification, event or listener that it wraps. */
final class JobOption
{
    /** Prefers the job's own value, as when onGroup() overrides a class's default. */
    public static function get(object $job, string $name): mixed
    {
        return self::read($job, $name) ?? self::ofWrapped($job, $name);
    }

    /** Prefers a method's result to the copy that Laravel made at the dispatch. */
    public static function compute(object $job, string $name): mixed
    {
        return self::ofWrapped($job, $name) ?? self::read($job, $name);
    }

    private static function ofWrapped(object $job, string $name): mixed
    {
        return match (true) {
            $job instanceof SendQueuedMailable => self::read($job->mailable, $name),
            $job instanceof SendQueuedNotifications => self::read($job->notification, $name),
            $job instanceof BroadcastEvent => self::read($job->event, $name),
            $job instanceof CallQueuedListener => self::read(
                (new ReflectionClass($job->class))->newInstanceWithoutConstructor(), // as Laravel does
                $name,
                array_values($job->data),
            ),
            default => null,
        };
    }

    /** @param list<mixed> $arguments */
    private static function read(object $object, string $name, array $arguments = []): mixed
    {
        return $object->$name ?? (method_exists($object, $name) ? $object->$name(...$arguments) : null);
    }
}
