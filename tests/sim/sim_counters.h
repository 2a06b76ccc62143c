/* What a run counts.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_COUNTERS_H
#define CB_TESTS_SIM_SIM_COUNTERS_H

#include <stdint.h>

/* What has to have happened in a long run, or the simulator does not reach what it is for. */
#define SIM_COUNTERS(X)                                                                            \
    X(elections, "leaders that began a term")                                                      \
    X(crashes, "nodes killed")                                                                     \
    X(crashes_all, "all nodes killed at once")                                                     \
    X(deaths, "nodes that ended themselves because of a fault")                                    \
    X(starts_refused, "starts refused: a log that is damaged or has lost its end")                 \
    X(resets, "members that were reset to a copy of their disk")                                   \
    X(resets_survived, "runs in which a minority was reset")                                       \
    X(resets_undecided, "runs after whose resets no majority agreed")                              \
    X(forks_reported, "times that members with different states were not both healthy")            \
    X(outvoted, "members that stopped because a majority had another history")                     \
    X(partitions, "cuts of the network")                                                           \
    X(pauses, "nodes or proxies that stood still")                                                 \
    X(lags, "nodes kept away for long")                                                            \
    X(transfers, "handovers asked for")                                                            \
    X(disks_full, "times a disk was full")                                                         \
    X(disks_low, "times a disk had less room than is to be kept free")                             \
    X(disks_hung, "times a log or a database hung")                                                \
    X(floods, "floods of large jobs on small disks")                                               \
    X(full_clusters_drained, "clusters that filled their small disks and were drained")            \
    X(backup_parts, "parts that backups read")                                                     \
    X(compactions, "compactions that finished")                                                    \
    X(jobs_loaded, "loaded jobs whose id the leader reported")                                     \
    X(loads_repeated, "positions of a load that were sent again, and skipped")                     \
    X(policies_set, "changes of the policies")                                                     \
    X(policies_with_keep, "patterns with `keep` in those changes")                                 \
    X(jobs_redriven, "jobs that a redrive returned to work")                                       \
    X(policy_backoffs, "jobs delayed by backoff")                                                  \
    X(policy_exhausted, "jobs that reached max-attempts")                                          \
    X(policy_expired, "jobs that expired")                                                         \
    X(policy_dead_letters, "jobs moved to a dead-letter tube")                                     \
    X(policy_duplicates, "puts that unique matched")                                               \
    X(policy_resends, "puts that dedup-window matched")                                            \
    X(policy_refusals, "puts that a full tube refused")                                            \
    X(caps_set, "changes of the caps of a namespace")                                              \
    X(cap_refusals, "puts that those caps refused")                                                \
    X(patterns_paused, "pauses of patterns that an operator set or ended")                         \
    X(tubes_paused, "pauses by an operator")                                                       \
    X(policy_throttles, "reservations that reached a limit")                                       \
    X(edits, "releases that only changed a job's time or priority")                                \
    X(edits_after_gap, "edits whose proxy attached again between the two commands")                \
    X(edits_with_policy, "runs with an edit in a tube that has a policy")                          \
    X(edit_refunds, "grants that an edit returned to a rate")                                      \
    X(moves, "moves that changed a job")                                                           \
    X(moves_to_tubes, "of these, those to another tube")                                           \
    X(moves_in_bulk, "moves of a job that a bulk operation had made ready")                        \
    X(moves_refused, "moves that an ordered group or a waiting key prevented")                     \
    X(debounced, "puts that postponed a job")                                                      \
    X(debounce_limits, "of these, those that its limit cut short")                                 \
    X(debounce_heirs, "jobs that inherited that limit")                                            \
    X(gate_pauses, "groups that an operator paused")                                               \
    X(gate_backoffs, "releases that made a group back off")                                        \
    X(gate_rates, "reservations that reached a group's rate")                                      \
    X(gates_forgotten, "gates that were forgotten at their limit")                                 \
    X(limit_PATTERN_PAUSES, "times the limit of paused patterns was reached")                      \
    X(limit_GROUP_PAUSES, "times the limit of paused groups was reached")                          \
    X(limit_WATCHES, "times the limit of watches of one connection was reached")                   \
    X(limit_ALL_WATCHES, "times the limit of watches of all connections was reached")              \
    X(limit_TUBES, "times the limit of tubes with jobs was reached")                               \
    X(limit_IDLE_TUBES, "times the limit of idle tubes was reached")                               \
    X(limit_REMEMBERED, "times the limit of remembered puts was reached")                          \
    X(limit_OPEN_PUTS, "times the limit of open puts was reached")                                 \
    X(limit_STANDBYS, "times the limit of standbys was reached")                                   \
    X(limit_STANDBY_BYTES, "times the limit of bytes of standbys was reached")                     \
    X(limit_RESULTS, "times the limit of unacknowledged results was reached")                      \
    X(limit_RESULT_BYTES, "times the limit of bytes of unacknowledged results was reached")        \
    X(limit_BLAMED_JOBS, "times the limit of jobs that a disconnect is blamed for was reached")    \
    X(limit_SCHEDULES, "times the limit of schedules was reached")                                 \
    X(limit_SCHEDULE_BYTES, "times the limit of bytes of schedules was reached")                   \
    X(limit_BULK_KICKS, "times the limit of bulk kicks of a tube was reached")                     \
    X(quota_watches, "entries applied under a quota of watches")                                   \
    X(quota_remembered, "entries applied under a quota of remembered puts")                        \
    X(quota_idle_tubes, "entries applied under a quota of idle tubes")                             \
    X(clients_refused, "entries applied while new clients were refused")                           \
    X(memory_short, "times that puts were refused for lack of memory")                             \
    X(app_resends, "puts that an application resent")                                              \
    X(error_texts, "error texts of workers that reached a node")                                   \
    X(app_retries, "jobs that a worker retried by put and delete")                                 \
    X(app_moves, "failed jobs that a console moved by put and delete")                             \
    X(app_cleared, "jobs that an operator cleared")                                                \
    X(app_late_runs, "runs that outlasted their TTR")                                              \
    X(app_abandoned, "jobs that a worker left to their TTR")                                       \
    X(app_deletes_behind, "deletes that a worker sent behind its reserve")                         \
    X(app_deletes_probed, "deletes of which another connection checked the effect")                \
    X(app_doomed_grants, "jobs that went to another connection of a dying worker")                 \
    X(app_poisoned_tubes, "unique tubes whose worker always died")                                 \
    X(p22_puts, "acknowledged puts of applications")                                               \
    X(p22_other_id, "of those, puts that ran under another id")                                    \
    X(early_deletes, "deletes whose client read the reply before the log had them")                \
    X(p29_at_limit, "reservations with which workers held as many jobs as the group allows")       \
    X(p30_pairs, "pairs of puts that waited together in an ordered group")                         \
    X(p30_expiries, "expiries that were compared with a buried job of the same ordered group")     \
    X(p31_drained, "jobs that the final drain reserved from a tube with groups")                   \
    X(p32_effects, "effects on ordered accounts")                                                  \
    X(p32_after_loss, "of those, by a worker that had lost its connection")                        \
    X(p33_runs, "runs of keys whose bodies are updated")                                           \
    X(p36_tries, "commands on the ids of another namespace")                                       \
    X(p38_waits, "pairs of a last job that ran and a job that it had to wait for")                 \
    X(late_puts, "puts that were kept aside because their resends came first")                     \
    X(grants_repeated, "grants that a proxy had confirmed after a gap")                            \
    X(grants_withheld, "grants that had ended by then")                                            \
    X(p23_stats, "statistics of jobs that were compared with their runs")                          \
    X(reserves_ahead, "pipelined reserves that found no job")                                      \
    X(tubes_noted, "changes of tubes that went without a request")                                 \
    X(grants_late, "grants that a leader sent with less than half of their TTR left")              \
    X(grants_uncounted, "grants that reached no client and did not count")                         \
    X(leases_refused, "requests for the maintenance lease while another tool held it")             \
    X(calls_lost, "calls of an operator that a leader failed when it stepped down")                \
    X(operator_deletes, "jobs that JOB_DELETE deleted")                                            \
    X(operator_buries, "jobs that JOB_BURY buried")                                                \
    X(operator_kicks, "jobs that JOB_KICK kicked")                                                 \
    X(operator_forced, "reserved jobs that these three operations changed")                        \
    X(operator_refused, "such operations that were refused")                                       \
    X(operator_lost, "calls with them that a leader failed when it stepped down")                  \
    X(revisions_matched, "deletes with a revision that were applied")                              \
    X(revisions_outdated, "deletes that were refused only because of a newer put")                 \
    X(revisions_waited, "calls with a revision that had to wait for entries in flight")            \
    X(conditional_requests, "requests that were made conditional on the job's state")              \
    X(unhealthy_passed_over, "unhealthy members that a transfer of leadership passed over")        \
    X(held_puts_reported, "statuses checked while a put was held back")                            \
    X(refused_puts_reported, "statuses checked while puts were refused")                           \
    X(spaces_short, "times that the log said that too few disks have room")                        \
    X(upgrades, "clusters that served with members of the last release, and were then raised")     \
    X(puts_refused, "puts that were refused because of it")                                        \
    X(parts_told, "parts of a state that a node had from another")                                 \
    X(parts_flipped, "parts of a state that were damaged on their way")                            \
    X(schedule_runs, "jobs that schedules have put")                                               \
    X(schedule_skips, "runs that were skipped for an unfinished job")                              \
    X(schedule_misses, "runs that were counted as missed")                                         \
    X(schedule_refusals, "runs that a full tube or cluster refused")                               \
    X(schedule_too_late, "checks of a schedule whose last run was beyond its --max-late")          \
    X(schedule_orders, "checks of the order of two runs that were made up together")               \
    X(p28_checks, "checks of a schedule's runs against simulated time")                            \
    X(p28_with_wrong_clock, "those of them with a wrong wall clock")                               \
    X(crashes_while_deferring, "crashes of a node that had deferred entries")                      \
    X(elections_while_deferring, "elections that such a node won")                                 \
    X(backlogs_over_limit, "turns in which such a node held its acknowledgements")                 \
    X(kills_beside_backlog, "members that were killed while a follower was catching up")           \
    X(backlog_failovers, "those after which that follower won the election, and handed over")      \
    X(slow_follower_failovers, "leaders that were killed after a long load on slow followers")     \
    X(starts_with_unfinished_tubes, "starts with more unfinished tubes than a commit holds")       \
    X(entries_without_allowance, "entries that left background work, and had no allowance")        \
    X(clock_steps, "steps of a wall clock")                                                        \
    X(clocks_told, "times a node told another the cluster's clock")                                \
    X(digests_told, "digests of its state that a node told another")                               \
    X(digests_equal, "times a node found that it has the state of another")                        \
    X(clocks_begun_late, "times the cluster's clock began anew and had lost a second or more")     \
    X(clocks_by_wall, "times that wall clocks, put forward, led the cluster's clock ahead")        \
    X(clocks_late_ms, "milliseconds that the clusters' clocks had lost at the end")                \
    X(aged_indexes, "runs whose log index passed 2^31 or 2^32 during the faults")                  \
    X(aged_job_ids, "the same for job ids")                                                        \
    X(aged_sequences, "the same for sequence numbers")                                             \
    X(aged_requests, "the same for a session's request numbers")                                   \
    X(aged_results, "the same for a session's result numbers")                                     \
    X(aged_clocks, "the same for the cluster's clock, in milliseconds")                            \
    X(aged_uptimes, "the same for a node's uptime, in milliseconds")                               \
    X(torn_appends, "appends torn by a crash")                                                     \
    X(store_crashes_early, "crashes before a commit of the store that was under way")              \
    X(store_crashes_late, "crashes after a commit of the store, before it was told")               \
    X(installs_cut, "crashes while a state was being installed")                                   \
    X(streams, "streams opened")                                                                   \
    X(streams_left, "streams that a proxy left because another node leads")                        \
    X(streams_cut, "streams broken by a fault")                                                    \
    X(messages_cut, "messages lost with a stream")                                                 \
    X(messages_left_out, "messages to a node left out of a stream")                                \
    X(requests_left_out, "requests left out of a message to a node")                               \
    X(proxy_stops, "proxies stopped cleanly")                                                      \
    X(drains, "proxies that drained their clients")                                                \
    X(drained_connections, "connections that a drain closed because they were idle")               \
    X(withholdings, "proxies that withheld jobs before a drain")                                   \
    X(handovers, "proxies that handed over to their next process")                                 \
    X(inherited_connections, "connections that such a process took over")                          \
    X(confined_connections, "connections to a namespace")                                          \
    X(proxy_crashes, "proxies killed")                                                             \
    X(fences, "proxies that closed their clients because of silence")                              \
    X(sessions_lost, "proxies whose session had ended")                                            \
    X(connections, "connections of clients")                                                       \
    X(connections_cut, "connections reset by a fault")                                             \
    X(connections_refused, "connections closed by the server")                                     \
    X(closes_with_unread, "closes that were resets, because bytes were unread")                    \
    X(writes_to_closed, "writes to a client that had closed, which brought a reset")               \
    X(commands, "commands of clients")                                                             \
    X(answers, "answers to clients")                                                               \
    X(answers_compared, "answers held against the log")                                            \
    X(acks_compared, "confirmations of entries held against the disk")                             \
    X(reads_compared, "answers to reads, whose machine was new enough")                            \
    X(reserves_compared, "reserves answered without the log, held against the model")              \
    X(ends_compared, "jobs given away by the end of a session, whose holder was gone")             \
    X(links_held, "connections to members that lag whose socket was full for a while")             \
    X(installs_stuck, "times a node gave up to fetch the state of a leader that was gone")         \
    X(deaf_leaders, "leaders that did not hear of the one they handed over to")                    \
    X(switches, "times that no node reached another")                                              \
    X(votes_split, "terms that nobody led")                                                        \
    X(splits, "times that a node and a proxy reached each other alone")                            \
    X(links_reset, "connections between nodes that broke without a fault that lasts")              \
    X(leaders_told, "times that a node told a proxy who leads")                                    \
    X(others_told, "times that one of another cluster did")                                        \
    X(members_added, "nodes added to a cluster")                                                   \
    X(changes_done, "changes of the members that were asked for as the tool does, and done")       \
    X(removals_noticed, "nodes that learnt from others that they were removed")                    \
    X(copies_refused, "copies of a directory that ended before they took part")                    \
    X(links_slow, "times the links of a node carried few bytes")                                   \
    X(streams_slow, "times the link of a proxy carried few bytes")                                 \
    X(streams_stalled, "streams cancelled because others waited for their memory")                 \
    X(progress_events, "times a proxy observed data moving on its stream")                         \
    X(lasting_slow_disks, "runs in which disks stayed slow")                                       \
    X(lasting_slow_links, "runs in which the links of a node or proxy stayed slow")                \
    X(lasting_blocks, "runs in which proxies stayed unable to use a member")                       \
    X(reach_reports, "reports of proxies that could not use every member")                         \
    X(large_messages_dropped, "messages that a path for small packets has lost")                   \
    X(firewalls, "runs in which a firewall passed only Raft between some hosts")                   \
    X(transfers_for_proxies, "transfers of leadership for the proxies that it stranded")           \
    X(lasting_freezes, "runs in which a proxy stayed frozen")                                      \
    X(lasting_failures, "runs in which a member stayed dead, hung, full or partly cut off")        \
    X(verdicts_tested, "members killed because the status allowed it")                             \
    X(verdicts_refused, "runs in which the status did not allow that")                             \
    X(members_voting, "those of them that got a vote")                                             \
    X(members_removed, "members removed")                                                          \
    X(members_changed_twice, "changes asked for while one lay in the log of the leader before")    \
    X(only_voters_crashed, "crashes of the only voter while another member joined it")             \
    X(logs_from_zero, "times a member that had joined was sent the log from its beginning")        \
    X(removals_refused, "removals refused because the rest had no majority")                       \
    X(nodes_found, "times a proxy was told of a node that was added")                              \
    X(calm_ms, "milliseconds in which nothing kept a proxy from serving")                          \
    X(left_down, "nodes that the others had to do without at the end")                             \
    X(events, "events")

enum sim_excuse {
    SIM_NO_EXCUSE,
#define SIM_EXCUSE(name, property) SIM_EXCUSE_##name,
#include "sim/sim_excuses.def"
#undef SIM_EXCUSE
    SIM_EXCUSE_END
};

struct sim_counters {
#define X(name, what) uint64_t name;
    SIM_COUNTERS(X)
#undef X
    uint64_t excuses[SIM_EXCUSE_END];
};

#endif
