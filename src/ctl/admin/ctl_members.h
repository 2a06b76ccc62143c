/* Who belongs to a cluster, and how an operator changes that: `coolbeans members`, `add`, `remove`,
 * `replace`, `transfer-leader`.
 *
 * These are the command lines; ctl_operate.h does what they ask for.
 * Owns:     nothing.
 * Threads:  one; a command blocks until it is done.
 * Errors:   an exit status (enum ctl_outcome) and a sentence; 2: of the command line. */
#ifndef CB_CTL_ADMIN_CTL_MEMBERS_H
#define CB_CTL_ADMIN_CTL_MEMBERS_H

int ctl_members_main(int argc, char **argv);
int ctl_compact_main(int argc, char **argv);
int ctl_add_main(int argc, char **argv);
int ctl_move_main(int argc, char **argv);
int ctl_remove_main(int argc, char **argv);
int ctl_replace_main(int argc, char **argv);
int ctl_transfer_main(int argc, char **argv);

#endif
