#include "common/sys/cb_tcp.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/sys/cb_listen.h"
#include "common/sys/cb_log.h"

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44
#endif

/* A live host that had nothing to acknowledge can be silent for a minute too, so several packets
 * must be unanswered. These retransmissions take at least 12 s. */
#define RETRANSMITS_MIN 6
#define PROBES_MIN 3

void cb_tcp_probe_often(int fd)
{
    int ms = CB_TCP_SILENCE_S * 1000 / (PROBES_MIN + 1);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_RTO_MAX_MS, &ms, sizeof ms);
}

static bool is_silent(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    int queued = 0; /* without data, the probes are those of keepalive, which has its own limit */
    return ioctl(fd, SIOCOUTQ, &queued) == 0 && queued > 0 &&
           getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           info.tcpi_last_ack_recv >= CB_TCP_SILENCE_S * 1000 &&
           (info.tcpi_retransmits >= RETRANSMITS_MIN || info.tcpi_probes >= PROBES_MIN);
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
