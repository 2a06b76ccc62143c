<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Generator;
use InvalidArgumentException;

/**
 * One connection to a proxy, opened on demand. It never resends a command.
 *
 * It replaces pheanstalk, which cannot pipeline, and whose API and reconnects differ between its versions.
 */
final class Client
{
    public const PRIORITY = 1024;

    /** The shortest wait for a reply. It outlasts a failover. */
    private const REPLY_SECONDS = 10;
    /**
     * The same for a worker, which loses its job if it closes the connection, and with $waitsLong.
     * A proxy gives up first, after 24 s.
     */
    private const LONG_REPLY_SECONDS = 60;
    private const ERRORS_TUBE = 'coolbeans.errors';
    private const ERROR_BYTES = 4096;
    /** Keeps workers from a text that an older server has taken for a job. */
    private const STRAY_DELAY = 10 * 365 * 86400;

    /** @var list<resource> the sockets of parent processes. Closing one would end its TLS session for both. */
    private static array $inherited = [];

    /** @var resource|null */
    private $socket = null;
    private int|false $pid = false;
    private bool $isWorker = false;
    private int $connections = 0;
    private bool $awaitsReply = false;
    private string $used = 'default';
    private string $watched = 'default';
    private ?bool $takesErrors = null;

    /** @param array<string, mixed> $ssl PHP's SSL context options, for an address with tls:// */
    public function __construct(
        public string $address,
        public float $timeout,
        private array $ssl,
        private bool $waitsLong = false,
    ) {
    }

    /** Returns a number for the open connection, or null. A reservation ends with its connection. */
    public function connection(): ?int
    {
        $this->leaveParent();
        // A reply is still due if Laravel's timeout handler has interrupted a command.
        if ($this->socket !== null && ($this->awaitsReply || feof($this->socket))) {
            $this->close();
        }

        return $this->socket === null ? null : $this->connections;
    }

    public function close(): void
    {
        $this->leaveParent();
        if ($this->socket !== null) {
            // A program that a job has started inherits the socket, and would keep the connection open.
            @stream_socket_shutdown($this->socket, STREAM_SHUT_RDWR);
            fclose($this->socket);
        }
        $this->socket = null;
    }

    public function request(string $command): Reply
    {
        $this->open();

        return $this->exchange($command);
    }

    /** @return array<string, string>|null the reply to `stats-job` or `stats-tube`, or null if that does not exist */
    public function stats(string $kind, int|string $name): ?array
    {
        $reply = $this->request("stats-{$kind} " . self::checked((string) $name))->expect('OK', 'NOT_FOUND');
        preg_match_all('/^([\w-]+): "?(.*?)"?$/m', $reply->body, $fields);

        return $reply->word === 'OK' ? array_combine($fields[1], $fields[2]) : null;
    }

    /** Selects the tube for the next puts. It waits for the reply, lest they go to another tube after a refusal. */
    public function useTube(string $tube): void
    {
        $this->open();
        $this->switchTo($tube);
    }

    /**
     * Sends the puts at once, after useTube(), and yields their replies under the same keys. Read all of them.
     *
     * @param array<array{payload: string, delay: int}> $puts
     * @return Generator<Reply>
     */
    public function put(array $puts, int $ttr): Generator
    {
        return $this->pipeline(array_map(fn (array $put) => self::putOf($put['payload'], $put['delay'], $ttr), $puts));
    }

    public function reserve(string $tube, int $seconds): ?Reply
    {
        $this->openForWork();
        if ($tube !== $this->watched) {
            $this->exchange('watch ' . self::checked($tube))->expect('WATCHING');
            $this->exchange("ignore {$this->watched}");
            $this->watched = $tube;
        }
        $reply = $this->exchange("reserve-with-timeout {$seconds}", $seconds);

        return $reply->expect('RESERVED', 'TIMED_OUT', 'DEADLINE_SOON')->word === 'RESERVED' ? $reply : null;
    }

    public function reserveJob(int $id): ?Reply
    {
        $this->openForWork();
        $reply = $this->exchange("reserve-job {$id}")->expect('RESERVED', 'NOT_FOUND');

        return $reply->word === 'RESERVED' ? $reply : null;
    }

    /** Attaches a text to a job of this connection, if the proxy supports that. */
    public function sendError(int $id, string $text): void
    {
        if ($this->connection() !== null && $this->takesErrors) {
            $this->putError("error {$id} " . mb_strcut($text, 0, self::ERROR_BYTES), $id);
        }
    }

    /** Probes before the connection holds a job, because an older proxy closes it for a put that may= forbids. */
    private function openForWork(): void
    {
        $this->open();
        $this->isWorker = true;
        $this->takesErrors ??= $this->putError('probe', null)->word === 'BAD_FORMAT';
    }

    private function putError(string $body, ?int $id): Reply
    {
        $used = $this->used;
        $reply = $this->exchange('use ' . self::ERRORS_TUBE);
        if ($reply->word === 'USING') {
            $this->used = self::ERRORS_TUBE;
            $reply = $this->exchange(self::putOf($body, self::STRAY_DELAY, 1));
            // This also happens after a successful probe, because a connection survives a rollback of its proxy.
            if ($reply->word === 'INSERTED' && $reply->number !== $id) {
                $this->takesErrors = false;
                $this->exchange("delete {$reply->number}");
            }
            $this->switchTo($used);
        }

        return $reply;
    }

    private function switchTo(string $tube): void
    {
        if ($tube !== $this->used) {
            $this->exchange('use ' . self::checked($tube))->expect('USING');
            $this->used = $tube;
        }
    }

    /** Gives up the connection after a fork, without reading from it or closing it. */
    private function leaveParent(): void
    {
        if ($this->pid !== getmypid()) {
            if ($this->socket !== null) {
                self::$inherited[] = $this->socket;
            }
            $this->socket = null;
            $this->pid = getmypid();
            $this->isWorker = false;
        }
    }

    private function open(): void
    {
        if ($this->connection() !== null) {
            return;
        }
        $context = stream_context_create(['socket' => ['tcp_nodelay' => true], 'ssl' => $this->ssl]);
        $socket = @stream_socket_client($this->address, $code, $cause, $this->timeout, STREAM_CLIENT_CONNECT, $context);
        if ($socket === false) {
            $cause = $cause ?: 'the TLS handshake failed';
            throw new ConnectionFailed("Cannot connect to coolbeans at {$this->address}: {$cause}.", $code);
        }
        $this->socket = $socket;
        $this->connections++;
        $this->takesErrors = null;
        $this->used = $this->watched = 'default';
        $this->awaitsReply = false;
    }

    private function exchange(string $command, int $waitSeconds = 0): Reply
    {
        return iterator_to_array($this->pipeline([$command], $waitSeconds))[0];
    }

    /**
     * @param array<string> $commands
     * @return Generator<Reply>
     */
    private function pipeline(array $commands, int $waitSeconds = 0): Generator
    {
        $bytes = implode("\r\n", $commands) . "\r\n";
        $this->awaitsReply = true;
        $least = $this->isWorker || $this->waitsLong ? self::LONG_REPLY_SECONDS : self::REPLY_SECONDS;
        $seconds = max((int) ceil($this->timeout), $least);
        stream_set_timeout($this->socket, $seconds + $waitSeconds);
        if (@fwrite($this->socket, $bytes) !== strlen($bytes)) {
            throw $this->lost();
        }
        foreach ($commands as $key => $command) {
            yield $key => $this->read(explode("\r\n", $command, 2)[0]);
        }
        $this->awaitsReply = false;
    }

    private function read(string $command): Reply
    {
        $line = (string) @fgets($this->socket);
        if (!str_ends_with($line, "\r\n")) {
            throw $this->lost();
        }
        $words = explode(' ', rtrim($line));
        $body = '';
        if (in_array($words[0], ['RESERVED', 'FOUND', 'OK'], true)) {
            $length = (int) end($words) + 2;
            $body = (string) @stream_get_contents($this->socket, $length);
            if (strlen($body) !== $length) {
                throw $this->lost();
            }
        }

        return new Reply($command, $words[0], (int) ($words[1] ?? 0), substr($body, 0, -2));
    }

    private function lost(): ConnectionFailed
    {
        $this->close();

        return new ConnectionFailed(
            "The connection to coolbeans at {$this->address} closed or timed out. "
            . "A job that was being dispatched may exist. Run 'coolbeans status'."
        );
    }

    private static function putOf(string $body, int $delay, int $ttr): string
    {
        return sprintf("put %d %d %d %d\r\n%s", self::PRIORITY, max($delay, 0), max($ttr, 0), strlen($body), $body);
    }

    /** Keeps a name from adding commands to the stream. */
    /** Returns the name, or throws if no tube can have it. */
    public static function checked(string $tube): string
    {
        return preg_match('~^(?!-)[\w+/;.$()-]{1,200}$~D', $tube)
            ? $tube
            : throw new InvalidArgumentException("The queue name '{$tube}' is not a valid tube name.");
    }
}
