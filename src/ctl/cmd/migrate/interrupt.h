/* SIGINT and SIGTERM while jobs are moved.
 *
 * Owns:     the handlers of both signals, between interrupt_watch and interrupt_unwatch.
 * Threads:  one; the signal may arrive on any.
 * Errors:   none. */
#ifndef CB_CTL_CMD_MIGRATE_INTERRUPT_H
#define CB_CTL_CMD_MIGRATE_INTERRUPT_H

#define INTERRUPT_STILL_HELD "beanstalkd's tubes stay paused until you run this command again"

/* Makes a signal print that the tubes stay paused, and then end the process. */
void interrupt_watch(void);
void interrupt_unwatch(void);
/* Holds a signal back until interrupt_allow. The caller must limit that time. */
void interrupt_defer(void);
void interrupt_allow(void);

#endif
