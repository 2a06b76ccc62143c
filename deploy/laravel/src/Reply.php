<?php

declare(strict_types=1);

namespace Coolbeans\Laravel;

use RuntimeException;

/** A reply such as `RESERVED 7 5` with its body. `number` is its first argument, usually a job's id. */
final class Reply
{
    public function __construct(public string $command, public string $word, public int $number, public string $body)
    {
    }

    /** Returns the reply if it is one of these, and throws otherwise. */
    public function expect(string ...$words): self
    {
        return in_array($this->word, $words, true) ? $this : throw $this->refusal();
    }

    public function refusal(): RuntimeException
    {
        $needs = ['put' => 'put', 'peek' => 'read'][strtok($this->command, ' ')] ?? 'work';

        return new RuntimeException("coolbeans replied {$this->word} to '{$this->command}'" . match ($this->word) {
            'UNKNOWN_COMMAND' => "; add '{$needs}' to the may= of the namespace's listener.",
            'OUT_OF_MEMORY' => "; the cluster, the tube or the namespace is at a limit. Run 'coolbeans doctor'.",
            'JOB_TOO_BIG' => "; make the job smaller, or raise the proxy's max-job-size.",
            default => '.',
        });
    }
}
