/* The core of the state machine: what beanstalkd does, without any feature.
 *
 * Read job.h and transitions.def first, then command.c and reserve.c. The core reaches the features
 * only through seam/seam.h.
 *
 * Two duties hold everywhere. Code that changes a stored field calls jsm_mark, before or after the
 * change. Code that keeps memory charges it to one of jsm.memory. */
#ifndef CB_NODE_JSM_QUEUE_QUEUE_H
#define CB_NODE_JSM_QUEUE_QUEUE_H

#include "node/jsm/bulk/bulk.h"
#include "node/jsm/queue/body.h"
#include "node/jsm/queue/conn.h"
#include "node/jsm/queue/job.h"
#include "node/jsm/queue/limit.h"
#include "node/jsm/queue/machine.h"
#include "node/jsm/queue/put.h"
#include "node/jsm/queue/requeue.h"
#include "node/jsm/queue/reserve.h"
#include "node/jsm/queue/session.h"
#include "node/jsm/queue/stored.h"
#include "node/jsm/queue/timer.h"
#include "node/jsm/queue/tube.h"

#endif
