/* tcp_window: see tcp_window.h. This is a separate file because only <linux/tcp.h> has the window
 * size, and it conflicts with <netinet/tcp.h>, which libuv includes. */
#include "io/net/tcp_window.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

enum tcp_window tcp_window_state(int fd)
{
    struct tcp_info info = {.tcpi_snd_wnd = 1};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        (info.tcpi_unacked == 0 && info.tcpi_notsent_bytes == 0))
        return WINDOW_IDLE;
    bool has_window = size >= offsetof(struct tcp_info, tcpi_snd_wnd) + sizeof info.tcpi_snd_wnd;
    bool closed =
        has_window ? info.tcpi_snd_wnd == 0 : info.tcpi_unacked == 0; /* before Linux 5.4 */
    return closed ? WINDOW_CLOSED : WINDOW_OPEN;
}
