cb_system_test(isolation short)
cb_system_test(listeners short)
cb_system_test(reload short)
cb_system_test(stored short)
cb_system_test(caps short)
cb_split_test(loads e2e a_backup_of_the_last_release RELEASES 2a020ae0)
cb_system_test(old_release long RELEASES 2f245bae)
cb_system_test(confined e2e
  ARGS nothing_of_the_neighbor a_dead_letter_that_a_put_can_update_is_deleted
    clear_keeps_a_job_that_became_a_dead_letter_meanwhile tails_leave_room)
cb_system_test(confined_letters long SCRIPT confined.py
  ARGS dead_letters_in_one_outside_tube dead_letters_with_a_history)
cb_split_test(teams e2e an_earlier_release_is_not_asked RELEASES 2a020ae0)
