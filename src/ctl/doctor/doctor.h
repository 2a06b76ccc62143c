/* The command lines of `coolbeans doctor`, `can-stop`, `stop-safely` and `upgrade-plan`.
 *
 * doctor_facts asks the cluster, doctor_judge and doctor_rolling draw conclusions without any I/O,
 * doctor_print shows them, and doctor_stop alone changes anything.
 * Owns:     nothing.
 * Threads:  one; a command blocks until it is done.
 * Errors:   an exit status, which --help explains, and a sentence. */
#ifndef CB_CTL_DOCTOR_DOCTOR_H
#define CB_CTL_DOCTOR_DOCTOR_H

int doctor_main(int argc, char **argv);
int doctor_can_stop_main(int argc, char **argv);
int doctor_stop_main(int argc, char **argv);
int doctor_plan_main(int argc, char **argv);

#endif
