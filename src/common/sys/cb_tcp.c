#include "common/sys/cb_tcp.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_listen.h"
#include "common/sys/cb_log.h"

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44
#endif

/* A connection must survive an outage of this length. */
#define OUTAGE_S 25
/* Limits the silence of a live host before an outage. */
#define KEEPALIVE_IDLE_S 10
#define KEEPALIVE_INTERVAL_S 5
#define KEEPALIVE_PROBES ((CB_TCP_SILENCE_S - KEEPALIVE_IDLE_S) / KEEPALIVE_INTERVAL_S)
/* Limits the interval between retransmissions, and between probes of a zero window. */
#define BACKOFF_MAX_S 15
/* Without that limit, a live host with a zero window is silent for minutes between two probes. */
#define WINDOW_PROBES_MIN 3

/* Before Linux 6.15, the backoff can delay a retransmission by the length of the outage. */
static_assert(KEEPALIVE_IDLE_S + 2 * OUTAGE_S < CB_TCP_SILENCE_S, "an outage would close clients");

static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value);
}

void cb_tcp_enable_probes(int fd)
{
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, BACKOFF_MAX_S * 1000);
}

static bool is_silent(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    int queued = 0;
    /* Data that acknowledges nothing new, as in a long upload, may not count as an ACK. */
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0 ||
        cb_min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv) < CB_TCP_SILENCE_S * 1000ULL) {
        return false;
    }
    if (ioctl(fd, SIOCOUTQ, &queued) == 0 && queued > 0) {
        return info.tcpi_retransmits > 0 || info.tcpi_probes >= WINDOW_PROBES_MIN;
    }
    /* The kernel then fails the socket itself, but only a read or a write would report that. */
    return info.tcpi_probes >= KEEPALIVE_PROBES;
}

bool cb_tcp_give_up_if_silent(int fd)
{
    /* Otherwise a host that returns would still receive the jobs that others now have. */
    const struct linger discard = {.l_onoff = 1};
    char peer[CB_ADDRESS_MAX];
    if (!is_silent(fd)) {
        return false;
    }
    cb_log(CB_LOG_WARN, "client.unreachable", "address=\"%s\"",
           cb_listen_peer(fd, peer) ? peer : "");
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &discard, sizeof discard);
    return true;
}
