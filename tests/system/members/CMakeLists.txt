cb_system_test(members e2e ARGS a_lost_directory_is_replaced what_cannot_be_is_refused a_joined_node_restarts
  members_move_with_their_data)
cb_system_test(exchange long SCRIPT members.py ARGS all_are_exchanged)
cb_system_test(first_start short)
cb_system_test(copies e2e)
cb_system_test(snapshots_long long SCRIPT snapshots.py RELEASES 2f245bae)
