/* Numbers in stored records that writing (jsm_record.c) and loading (jsm_load.c) share.
 *
 * Owns: the record format's version. A change of any layout raises it and keeps the old reader.
 * Threads: any. */
#ifndef CB_NODE_JSM_JSM_RECORD_H
#define CB_NODE_JSM_JSM_RECORD_H

#define JSM_RECORD_FORMAT 7        /* from JSM_LEVEL_RECEIPTS on: jsm_window.h, and quotas */
#define JSM_RECORD_FORMAT_LIMITS 2 /* since when the globals hold the limits */
#define JSM_RECORD_FORMAT_SPACE 3  /* and whether the disks are short of space */
#define JSM_RECORD_FORMAT_CLOCK 4  /* and with which entry the clock began */
/* And the level, before all else, where each later format has it too. Written from
 * JSM_LEVEL_INDEXED on, and the one before until then: members compare their records. */
#define JSM_RECORD_FORMAT_LEVEL 5
/* From JSM_LEVEL_OPERATOR on: the lease, sources, detached sessions, the request that reserved
 * a job, a job's extras, a client's address, and everything about policies. */
#define JSM_RECORD_FORMAT_LEASE 6
/* Since 3: splices of tubes, handbacks, hidden objects, the seq of delayed jobs. What a record of
 * before does not have is absent from one of now too when it is empty, so that one reader does. */

enum {
    JSM_SESSION_SUSPENDED = 1,
    JSM_SESSION_BLOCKED = 2,
    JSM_SESSION_ENDED = 4, /* a handback follows */
    JSM_SESSION_DETACHED = 8,
    JSM_SESSION_REATTACHED = 16, /* attached_seq follows */
    JSM_SESSION_TAGGED = 32,     /* a u32 tag follows that */
    JSM_SESSION_FLAGS = 63
};

enum {
    JSM_TUBE_UNMATCHED = 1,
    JSM_TUBE_RATE = 2, /* its recent grants follow the splices */
    JSM_TUBE_FLAGS = 3
};

#define JSM_SPLICE_RESTARTS 0x80 /* beside its state: restart_ns follows */

enum {
    JSM_CONN_PRODUCER = 1,
    JSM_CONN_WORKER = 2,
    JSM_CONN_HALF_CLOSED = 4,
    JSM_CONN_WAITING = 8,
    JSM_CONN_TIMED = 16,
    JSM_CONN_HIDDEN = 32,
    JSM_CONN_ENDED = 64, /* a handback follows */
    JSM_CONN_PEER = 128  /* the client's address ends the record */
};

#endif
