<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use RuntimeException;

/** The connection could not be opened, or was lost. A command that had no reply ran once or not at all. */
final class ConnectionFailed extends RuntimeException
{
}
