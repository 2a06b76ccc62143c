<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Illuminate\Bus\Dispatcher;
use Illuminate\Console\Command;
use Illuminate\Queue\NullQueue;
use InvalidArgumentException;
use ReflectionClass;
use RuntimeException;

/** Serializes a job, and passes it to `coolbeans schedule set`. */
final class ScheduleCommand extends Command
{
    private const PASSED_ON = ['cron', 'every', 'zone', 'overlap', 'max-late', 'nodes', 'proxy'];

    /** @var string */
    protected $signature = 'coolbeans:schedule
        {name : The name of the schedule, which is created or replaced}
        {job : The class of the job}
        {arguments?* : The arguments of its constructor}
        {--cron= : The five time fields of a crontab}
        {--every= : An interval instead, such as 15m}
        {--zone= : The time zone of --cron (default: UTC)}
        {--overlap= : With skip, leave out a run while the previous job is unfinished}
        {--max-late= : Leave out a run that would be later than this}
        {--connection= : The queue connection, instead of that of the job}
        {--queue= : The queue, instead of that of the job}
        {--proxy= : A listener outside the namespace, as HOST:PORT}
        {--nodes= : The nodes, as HOST:PORT,...}';

    /** @var string */
    protected $description = 'Let the coolbeans cluster dispatch a job on a schedule';

    public function handle(): int
    {
        // A serialized string carries its length, so the stand-in has the 20 bytes of a due time.
        $time = bin2hex(random_bytes(10));
        $arguments = str_replace('{{time}}', $time, $this->argument('arguments'), $times);
        $job = (new ReflectionClass($this->argument('job')))->newInstanceArgs($arguments);
        [$connection, $queueName] = $this->destinationOf($job);
        $queue = $this->laravel['queue']->connection($this->option('connection') ?? $connection);
        if (!$queue instanceof Queue) {
            throw new InvalidArgumentException('The connection does not have the driver coolbeans; use --connection.');
        }
        $tube = $queue->getQueue($this->option('queue') ?? $queueName);
        $body = self::template($queue->payloadOf($job, $tube), $time);
        if ($times > 0 && !str_contains($body, '{{time}}')) {
            throw new InvalidArgumentException('A job with {{time}} must keep that text as it is, and unencrypted.');
        }

        return $this->runTool([...$this->toolOptions($queue, $tube), '--', $this->argument('name')], $body);
    }

    /**
     * Lets Laravel dispatch the job to a queue that only records it, because the rules differ between versions.
     *
     * @return array{mixed, mixed} the connection and the queue; null stands for the default
     */
    private function destinationOf(object $job): array
    {
        $recorder = new class extends NullQueue {
            public mixed $queue = null;

            public function push(mixed $job, mixed $data = '', mixed $queue = null): void
            {
                $this->queue = $queue;
            }

            public function later(mixed $delay, mixed $job, mixed $data = '', mixed $queue = null): void
            {
                $this->queue = $queue;
            }
        };
        $connection = null;
        $resolver = function (mixed $name) use (&$connection, $recorder): NullQueue {
            $connection = $name;

            return $recorder;
        };
        (new Dispatcher($this->laravel, $resolver))->dispatchToQueue($job);

        return [$connection, $recorder->queue];
    }

    private static function template(string $payload, string $time): string
    {
        $fields = json_decode($payload);
        $fields->uuid = $uuid = bin2hex(random_bytes(18));
        unset($fields->createdAt);
        if (isset($fields->retryUntil)) {
            $fields->retryUntil = null;
            $fields->{Job::AFRESH} = true;
        }
        $json = json_encode($fields, JSON_UNESCAPED_UNICODE | JSON_THROW_ON_ERROR);

        // The escape keeps the cluster from replacing the job's own text.
        return strtr($json, ['{{' => '\u007b\u007b', $uuid => '{{uuid}}', $time => '{{time}}']);
    }

    /** @return list<string> */
    private function toolOptions(Queue $queue, string $tube): array
    {
        $listener = $queue->client->request('coolbeans-namespace');
        if ($listener->word !== 'OK') {
            throw new InvalidArgumentException("{$queue->client->address} is not a proxy of coolbeans 0.5.0 or later.");
        }
        $options = ['tube' => $tube, 'ttr' => "{$queue->ttr()}s"];
        if (preg_match('/^namespace: "?([^"\s]+)/m', $listener->body, $found)) {
            $options['namespace'] = $found[1];
        }
        foreach (self::PASSED_ON as $name) {
            $options[$name] = $this->option($name);
        }
        if ($options['nodes'] === null) {
            $options['proxy'] ??= preg_replace(['~^unix://~', '~^\w+://~'], ['unix:', ''], $queue->client->address);
        }
        $words = [];
        foreach (array_filter($options, 'is_string') as $name => $value) {
            array_push($words, "--{$name}", $value);
        }

        return $words;
    }

    /** @param list<string> $words */
    private function runTool(array $words, string $body): int
    {
        $streams = [['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]];
        $process = @proc_open(['coolbeans', 'schedule', 'set', ...$words], $streams, $pipes);
        $status = 127;
        if ($process !== false) {
            @fwrite($pipes[0], $body); // the tool may have refused its options already
            fclose($pipes[0]);
            $this->output->write((string) stream_get_contents($pipes[1]), false, $this->output::OUTPUT_RAW);
            $status = proc_close($process);
        }

        return $status !== 127 ? $status : throw new RuntimeException("Cannot run 'coolbeans'; add it to PATH.");
    }
}
