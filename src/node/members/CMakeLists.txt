# Who belongs to a cluster. No socket and no libuv: the simulator runs all of it.
cb_library(nd_members
  SOURCES founding.c identity.c members.c members_change.c members_first.c members_list.c
          members_orphan.c members_status.c members_twin.c
  LINK nd_peers nd_roster nd_core nd_store cb_wire cb_sys cb_base)
