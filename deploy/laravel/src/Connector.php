<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use Illuminate\Queue\Connectors\ConnectorInterface;

final class Connector implements ConnectorInterface
{
    public function __construct(private bool $inConsole = false)
    {
    }

    /** @param array<string, mixed> $config */
    public function connect(array $config): Queue
    {
        $address = $config['host'] ?? '127.0.0.1';
        if (!str_starts_with($address, 'unix://')) {
            $address .= ':' . ($config['port'] ?? 11300);
        }
        // Waiting web requests use up the server's processes, but a command can wait for an outage to end.
        $waitsLong = $this->inConsole && !isset($config['timeout']);

        return new Queue(
            new Client($address, (float) ($config['timeout'] ?? 10), $config['ssl'] ?? [], $waitsLong),
            $config['queue'] ?? 'default',
            (int) ($config['retry_after'] ?? 60),
            (int) ($config['block_for'] ?? 0),
            (bool) ($config['after_commit'] ?? false),
        );
    }
}
