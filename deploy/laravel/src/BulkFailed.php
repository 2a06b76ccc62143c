<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use RuntimeException;
use Throwable;

/** A bulk dispatch has stopped. The lists have keys of its array of jobs; a job in neither list was not put. */
final class BulkFailed extends RuntimeException
{
    /**
     * @param list<array-key> $queued
     * @param list<array-key> $inDoubt were sent, but the connection failed before their replies
     */
    public function __construct(public array $queued, public array $inDoubt, Throwable $cause)
    {
        $counts = sprintf('%d jobs were queued, and %d are in doubt', count($queued), count($inDoubt));
        parent::__construct("A bulk dispatch has stopped; {$counts}. {$cause->getMessage()}", 0, $cause);
    }
}
