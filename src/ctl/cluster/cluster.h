/* The commands 'coolbeans cluster new|bundle|renew' and 'coolbeans install'.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   the exit status: 1 for a failure, 2 for a mistake in the command line. */
#ifndef CB_CTL_CLUSTER_CLUSTER_H
#define CB_CTL_CLUSTER_CLUSTER_H

int cluster_main(int argc, char **argv);
int cluster_install_main(int argc, char **argv);

#endif
