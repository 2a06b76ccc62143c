#include "ctl/cmd/migrate/interrupt.h"

#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

static atomic_bool is_deferred;
static atomic_int pending;

static void act_on_pending(void)
{
    static const char text[] = "\ninterrupted: " INTERRUPT_STILL_HELD "\n";
    int number = pending;
    if (number != 0) {
        (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
        (void)signal(number, SIG_DFL);
        (void)raise(number);
    }
}

static void on_signal(int number)
{
    pending = number;
    if (!is_deferred) {
        act_on_pending();
    }
}

/* A signal that is ignored, as in a background job, stays ignored. */
static void set_handler(void (*handler)(int number))
{
    static const int numbers[] = {SIGINT, SIGTERM};
    const struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction before;
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
            (void)sigaction(numbers[i], &action, NULL);
        }
    }
}

void interrupt_watch(void)
{
    set_handler(on_signal);
}

void interrupt_unwatch(void)
{
    set_handler(SIG_DFL);
}

void interrupt_defer(void)
{
    is_deferred = true;
    act_on_pending(); /* another thread may be in the handler */
}

void interrupt_allow(void)
{
    is_deferred = false;
    act_on_pending();
}
