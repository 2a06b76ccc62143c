<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use DateTimeInterface;
use Illuminate\Contracts\Cache\LockProvider;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Failed\DatabaseFailedJobProvider;
use Illuminate\Queue\Failed\FailedJobProviderInterface;
use Illuminate\Queue\Failed\PrunableFailedJobProvider;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\Date;
use LogicException;

/**
 * Wraps the application's `failed_jobs`, and keeps each row in step with its buried job.
 *
 * The job always changes before its row goes, so a crash in between leaves a row that can be retried or forgotten
 * again. Rows of other drivers pass through.
 */
final class FailedJobs implements FailedJobProviderInterface, PrunableFailedJobProvider
{
    /** The field that a row's payload has in addition to the job's body. */
    private const MARK = 'coolbeans';
    private const LOCK_SECONDS = 120;

    private ?string $justRetried = null;

    public function __construct(private FailedJobProviderInterface $rows, private Application $app)
    {
    }

    /** Appends the id to a payload. `kicks` tells one failure of the job from the next. */
    public static function mark(string $payload, int $id, int $kicks): string
    {
        return is_string(json_decode($payload)->uuid ?? null)
            ? substr(rtrim($payload), 0, -1) . ',"' . self::MARK . '":' . json_encode(compact('id', 'kicks')) . '}'
            : $payload;
    }

    public function log(mixed $connection, mixed $queue, mixed $payload, mixed $exception): mixed
    {
        $fields = json_decode($payload);
        if (isset($fields->{self::MARK})) {
            $this->removeRows($fields->uuid); // the table allows one row for each UUID
        }

        return $this->rows->log($connection, $queue, $payload, $exception);
    }

    /** @return array<mixed> */
    public function ids(mixed $queue = null): array
    {
        return method_exists($this->rows, 'ids')
            ? $this->rows->ids($queue)
            : Arr::pluck(array_filter($this->all(), fn ($row) => $queue === null || $row->queue === $queue), 'id');
    }

    public function all(): mixed
    {
        return $this->rows->all();
    }

    public function find(mixed $id): mixed
    {
        return $this->rows->find($id);
    }

    public function forget(mixed $id): bool
    {
        // `queue:retry` ends with this call. By now the job may have failed again, and must then stay.
        if ($this->justRetried === (string) $id) {
            $this->justRetried = null;

            return true;
        }
        $this->deleteBuried($this->find($id));

        return (bool) $this->rows->forget($id);
    }

    public function flush(mixed $hours = null): void
    {
        $this->deleteBuriedBefore($hours ? Date::now()->subHours((int) $hours)->getTimestamp() + 1 : PHP_INT_MAX);
        $this->rows->flush($hours);
    }

    public function prune(DateTimeInterface $before): int
    {
        if (!$this->rows instanceof PrunableFailedJobProvider) {
            throw new LogicException(get_class($this->rows) . ' does not support pruning.');
        }
        $this->deleteBuriedBefore($before->getTimestamp());

        return $this->rows->prune($before);
    }

    /** @param list<mixed> $arguments */
    public function __call(string $method, array $arguments): mixed
    {
        return $this->rows->$method(...$arguments);
    }

    /** Runs a row's job again, and removes the row. Returns false if the row belongs to another driver. */
    public function retry(object $row): bool
    {
        $queue = $this->queueOf($row);
        if ($queue === null) {
            return false;
        }
        $state = self::stateOf($row, $queue->client);
        if ($state === null) {
            $this->putAgain($row, $queue);
        } else {
            if ($state === 'buried') {
                $queue->client->request('kick-job ' . self::idOf($row))->expect('KICKED', 'NOT_FOUND');
            }
            if ($this->isCurrent($row)) {
                $this->rows->forget($row->id);
            }
        }
        $this->justRetried = (string) $row->id;

        return true;
    }

    /** Removes the rows of a job, and leaves the job alone. */
    public function removeRows(string $uuid): void
    {
        if (!$this->rows instanceof DatabaseFailedJobProvider) {
            if ($this->find($uuid) !== null) {
                $this->rows->forget($uuid);
            }

            return;
        }
        // The driver `database` numbers its rows, and has the UUID only in the payload.
        $config = $this->app['config']['queue.failed'];
        $this->app['db']->connection($config['database'])->table($config['table'])
            ->where('payload', 'like', '{"uuid":"' . addcslashes($uuid, '%_\\') . '"%')->delete();
    }

    private function putAgain(object $row, Queue $queue): void
    {
        $payload = json_decode($row->payload);
        unset($payload->{self::MARK});
        $payload->{Job::AFRESH} = true;
        // The job may be gone because another retry has just run it. Its worker has then removed the row.
        $put = function () use ($row, $queue, $payload): void {
            if ($this->isCurrent($row)) {
                $queue->pushRaw(json_encode($payload, JSON_UNESCAPED_UNICODE | JSON_THROW_ON_ERROR), $row->queue);
                if ($this->isCurrent($row)) {
                    $this->rows->forget($row->id);
                }
            }
        };
        $store = $this->app['cache.store']->getStore();
        $store instanceof LockProvider
            ? $store->lock("coolbeans-retry:{$payload->uuid}", self::LOCK_SECONDS)->block(self::LOCK_SECONDS, $put)
            : $put();
    }

    /** Returns false if the row is gone, or now stands for a later failure. */
    private function isCurrent(object $row): bool
    {
        return ($this->find($row->id)->payload ?? null) === $row->payload;
    }

    private function deleteBuriedBefore(int $time): void
    {
        foreach ($this->ids() as $id) {
            $row = $this->find($id);
            if ($row !== null && Date::parse($row->failed_at)->getTimestamp() < $time) {
                $this->deleteBuried($row);
            }
        }
    }

    private function deleteBuried(?object $row): void
    {
        $client = $row === null ? null : $this->queueOf($row)?->client;
        if ($client !== null && self::stateOf($row, $client) === 'buried') {
            $reply = $client->request('delete-if ' . self::idOf($row) . ' buried');
            if ($reply->word === 'UNKNOWN_COMMAND') { // in a namespace, or on beanstalkd
                $reply = $client->request('delete ' . self::idOf($row));
            }
            $reply->expect('DELETED', 'NOT_FOUND');
        }
    }

    private function queueOf(object $row): ?Queue
    {
        $driver = $this->app['config']["queue.connections.{$row->connection}.driver"];
        $queue = $driver === 'coolbeans' && self::idOf($row) ? $this->app['queue']->connection($row->connection) : null;

        return $queue instanceof Queue ? $queue : null;
    }

    private static function idOf(object $row): int
    {
        return (int) (json_decode($row->payload)->{self::MARK}->id ?? 0);
    }

    /** Returns null if the job is gone, also if a cluster that was reset has given its id to another job. */
    private static function stateOf(object $row, Client $client): ?string
    {
        $found = $client->request('peek ' . self::idOf($row))->expect('FOUND', 'NOT_FOUND');

        return (json_decode($found->body)->uuid ?? null) === json_decode($row->payload)->uuid
            ? $client->stats('job', self::idOf($row))['state'] ?? null
            : null;
    }
}
