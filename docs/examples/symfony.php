<?php
// A Symfony Messenger application in one file (Debian: php-symfony-beanstalkd-messenger, php-symfony-event-dispatcher).
// usage: [TENANT=NAME] php symfony.php put TEXT... | consume
// A real application needs only the message, its handler and the transport, in config/packages/messenger.yaml.
require_once 'Symfony/Component/EventDispatcher/autoload.php';
require_once 'Symfony/Component/Messenger/Bridge/Beanstalkd/autoload.php';

use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger;
use Symfony\Component\Messenger\Bridge\Beanstalkd\Transport\BeanstalkdTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

class SendEmail
{
    public function __construct(public string $text, public ?string $tenant = null)
    {
    }
}

// The work, which must be safe to repeat.
function send_email(SendEmail $message): void
{
    echo "sending {$message->text}\n";
}

// Only for the policy group=json:headers.tenant.
class TenantSerializer extends PhpSerializer
{
    public function encode(Envelope $envelope): array
    {
        $encoded = parent::encode($envelope);
        $encoded['headers']['tenant'] = $envelope->getMessage()->tenant ?? null;
        return $encoded;
    }
}

$dsn = 'beanstalkd://' . (getenv('QUEUE') ?: '127.0.0.1:11300') . '?tube_name=emails&ttr=90';
$transport = (new BeanstalkdTransportFactory())->createTransport($dsn, [], new TenantSerializer());

if ($argv[1] === 'put') {
    foreach (array_slice($argv, 2) as $text) {
        $transport->send(new Envelope(new SendEmail($text, getenv('TENANT') ?: null)));
    }
    exit;
}

// Like messenger:consume, but it stops when the tube is empty.
$events = new EventDispatcher();
$events->addListener(WorkerRunningEvent::class, fn ($event) => $event->isWorkerIdle() && $event->getWorker()->stop());
$handlers = new Messenger\Handler\HandlersLocator([SendEmail::class => ['send_email']]);
$bus = new Messenger\MessageBus([new Messenger\Middleware\HandleMessageMiddleware($handlers)]);
(new Messenger\Worker(['emails' => $transport], $bus, $events))->run(['sleep' => 0]);
