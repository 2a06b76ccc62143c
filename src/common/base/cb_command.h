/* A replicated operation with its arguments, generated from cb_op.def and cb_field.def. The proxy,
 * the messages, the log and the state machine all use this struct.
 *
 * Owns:     nothing; a command borrows its tube name and body.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_COMMAND_H
#define CB_COMMON_BASE_CB_COMMAND_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_types.h"

enum cb_op {
#define CB_OP(symbol, number, ...) CB_OP_##symbol = (number),
#include "common/base/cb_op.def"
    CB_OP_END
};

enum cb_field {
#define CB_FIELD(name, type) CB_FIELD_##name,
#include "common/base/cb_field.def"
    CB_FIELD_END
};

#define CB_FIELD_BIT(name) (UINT64_C(1) << CB_FIELD_##name)

/* A client's operation belongs to a connection of a proxy's session. An operator's has neither. */
enum cb_role { CB_ROLE_CLIENT, CB_ROLE_OPERATOR };

struct cb_op_spec {
    const char *name;
    uint32_t level;
    enum cb_role role;
    uint64_t fields; /* CB_FIELD_BIT of each */
};

extern const struct cb_op_spec cb_op_specs[CB_OP_END];

static inline bool cb_op_is_known(uint32_t op)
{
    return op > 0 && op < CB_OP_END;
}

static inline bool cb_op_is_put(uint32_t op)
{
    return op == CB_OP_PUT || op == CB_OP_PUT_TRACKED || op == CB_OP_PUT_LATE;
}

/* A bit of `count` in JOB_DELETE, JOB_BURY and JOB_KICK that is no state's: the sender has seen the
 * job as a dead letter. Only then does a namespace's operation follow it into an outside tube. */
#define CB_SEEN_AS_DEAD_LETTER 1U
/* Another such bit: the job must have `reserves` in any state, so it has not run since it was seen.
 * It has no effect below feature level 9. */
#define CB_SEEN_RESERVES (1U << (CB_STATE_BURIED + 1))
/* The bits of `count` in a move. Without one, the job keeps that value. */
#define CB_MOVE_PRIORITY (CB_SEEN_RESERVES << 1)
#define CB_MOVE_TIME (CB_SEEN_RESERVES << 2)

/* Why a JOB_MOVE was refused. */
enum cb_move_refusal {
    CB_MOVE_CHANGED,   /* the job is not as it was seen, or is not waiting */
    CB_MOVE_ORDERED,   /* it would leave an ordered group or a batch */
    CB_MOVE_KEY_WAITS, /* its unique key waits in the new tube, which has on-duplicate=update */
};

/* Fields that the operation does not have are 0. */
struct cb_command {
    enum cb_op op;
    uint64_t conn; /* the proxy's number of it, never reused in the session; 0 for an operator */
#define CB_FIELD(name, type) CB_TYPE_##type name;
#define CB_SHARED_FIELD(name, type, second_name)                                                   \
    union {                                                                                        \
        CB_TYPE_##type name, second_name;                                                          \
    };
#include "common/base/cb_field.def"
};

enum cb_reply_code {
    CB_REPLY_DONE = 1,
    CB_REPLY_REPEATED,  /* the source, the position or the policies were applied before */
    CB_REPLY_REFUSED,   /* the operation's condition does not hold */
    CB_REPLY_FULL,      /* a put would get OUT_OF_MEMORY */
    CB_REPLY_NO_SOURCE, /* no LOAD_BEGIN has named it */
    CB_REPLY_END
};

/* The progress of a load. */
struct cb_progress {
    uint64_t position;            /* the last one applied */
    uint64_t last_id;             /* the source's id of the job there; 0 if it was no job */
    uint64_t ids_from, ids_below; /* the ids that are reserved for the source's jobs */
    struct cb_span note;          /* the tool's own record, which the cluster does not interpret */
};

/* The result of an operator's operation. */
struct cb_reply {
    uint32_t code;  /* enum cb_reply_code */
    uint64_t id;    /* RAISE_NEXT_ID: the next id; LEASE: the member; LOAD_JOB: the job;
                       POLICIES_SET: the version */
    uint64_t count; /* LEASE: the seconds left; a refused LOAD_BEGIN: the cluster's jobs */
    struct cb_progress progress; /* LOAD_FIND and LOAD_BEGIN */
};

/* Gives the reply its own copy of the note, which cb_reply_fini frees. */
void cb_reply_own(struct cb_reply *r);
void cb_reply_fini(struct cb_reply *r);

enum cb_command_error {
    CB_COMMAND_OK,
    CB_COMMAND_BAD_OP,
    CB_COMMAND_BAD_RANGE,
    CB_COMMAND_BAD_TUBE,
    CB_COMMAND_BAD_LENGTH,
};

/* Validates the operation, the connection and the fields that the operation has. */
enum cb_command_error cb_command_check(const struct cb_command *c);
/* Returns the feature level that a valid command needs: a job's field or a policy key can be newer
 * than its operation. */
uint32_t cb_command_level(const struct cb_command *c);
/* Returns true if a field is set that the operation, a known one, does not have. */
bool cb_command_has_stray_field(const struct cb_command *c);

/* Appends a valid command in the format of log entries. */
void cb_command_encode(struct cb_buf *out, const struct cb_command *c);
/* Reads into a zeroed command, which borrows from the reader. An invalid one fails the reader. */
void cb_command_decode(struct cb_reader *r, struct cb_command *c);

#define CB_COMMAND_DIGEST_MAX CB_FIELD_END
/* Writes the command's input to the log digest and returns the word count. `c` may be zeroed. */
uint32_t cb_command_digest(const struct cb_command *c, uint64_t words[CB_COMMAND_DIGEST_MAX]);

#endif
