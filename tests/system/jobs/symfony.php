<?php
// Sends one message through Symfony Messenger, and fails to handle it ATTEMPTS times. The third failure is final.
// usage: php symfony.php HOST:PORT ATTEMPTS RETRY_DELAY_MS
namespace App\Message;

require_once 'Symfony/Component/EventDispatcher/autoload.php';
require_once 'Symfony/Component/ErrorHandler/autoload.php';
require_once 'Symfony/Component/Messenger/Bridge/Beanstalkd/autoload.php';

use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger;
use Symfony\Component\Messenger\Bridge\Beanstalkd\Transport\{BeanstalkdTransport, Connection};
use Symfony\Component\Messenger\EventListener as Listener;

class Invoice
{
}

class Only implements \Psr\Container\ContainerInterface
{
    public function __construct(private object $service)
    {
    }

    public function get($id): object
    {
        return $this->service;
    }

    public function has($id): bool
    {
        return true;
    }
}

[, $address, $attempts, $delay] = $argv;
$transport = fn ($tube) => new BeanstalkdTransport(Connection::fromDsn("beanstalkd://$address?tube_name=$tube"));
$async = $transport('invoices');
$retries = new Messenger\Retry\MultiplierRetryStrategy(2, (int) $delay);
$events = new EventDispatcher();
$events->addSubscriber(new Listener\AddErrorDetailsStampListener());
$events->addSubscriber(new Listener\SendFailedMessageForRetryListener(new Only($async), new Only($retries)));
$events->addSubscriber(new Listener\SendFailedMessageToFailureTransportListener(new Only($transport('rejected'))));
$events->addSubscriber(new Listener\StopWorkerOnMessageLimitListener((int) $attempts));
$handlers = new Messenger\Handler\HandlersLocator([Invoice::class => [fn () => throw new \RuntimeException('no')]]);
$bus = new Messenger\MessageBus([new Messenger\Middleware\HandleMessageMiddleware($handlers)]);

$async->send(new Messenger\Envelope(new Invoice()));
(new Messenger\Worker(['async' => $async], $bus, $events))->run();
