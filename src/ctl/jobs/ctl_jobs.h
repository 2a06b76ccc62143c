/* The commands that show and steer jobs (docs/JOBS.md).
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   the exit status, and a line on standard error. */
#ifndef CB_CTL_JOBS_CTL_JOBS_H
#define CB_CTL_JOBS_CTL_JOBS_H

int ctl_tubes_main(int argc, char **argv);
int ctl_jobs_main(int argc, char **argv);
int ctl_show_main(int argc, char **argv);
int ctl_top_main(int argc, char **argv);
int ctl_tail_main(int argc, char **argv);
int ctl_put_main(int argc, char **argv);
int ctl_delete_main(int argc, char **argv);
int ctl_kick_main(int argc, char **argv);
int ctl_bury_main(int argc, char **argv);
int ctl_pause_main(int argc, char **argv);
int ctl_clear_main(int argc, char **argv);

#endif
