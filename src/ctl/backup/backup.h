/* The commands that take jobs out of a cluster as a whole, and bring them into one.
 *
 * Owns:     the process.
 * Threads:  one.
 * Errors:   a line on stderr and an exit status: 1 for a failure, 2 for a wrong command line. */
#ifndef CB_CTL_BACKUP_BACKUP_H
#define CB_CTL_BACKUP_BACKUP_H

int ctl_backup_main(int argc, char **argv);
int ctl_verify_main(int argc, char **argv);
int ctl_export_main(int argc, char **argv);
int ctl_restore_main(int argc, char **argv);
int ctl_import_main(int argc, char **argv);
int ctl_recover_main(int argc, char **argv);

#endif
