/* sd_notify: sends each notification to the service manager as one datagram. */
#include "system/sd_notify.h"

#include "base/name_quoting.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

static struct sockaddr_un manager;
static socklen_t manager_size;
static int manager_fd = -1;

bool notify_open(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    size_t size = path ? strlen(path) : 0;
    if (size < 2 || size >= sizeof manager.sun_path || (path[0] != '/' && path[0] != '@'))
        return false;
    manager.sun_family = AF_UNIX;
    memcpy(manager.sun_path, path, size + 1);
    if (path[0] == '@') /* abstract socket: a leading NUL, and no terminator */
        manager.sun_path[0] = '\0';
    manager_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size + (path[0] == '/'));
    manager_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return manager_fd >= 0;
}

void notify_send(const char *lines)
{
    int error = errno;
    if (manager_fd >= 0)
        sendto(manager_fd, lines, strlen(lines), MSG_NOSIGNAL, (const struct sockaddr *)&manager,
               manager_size); /* errors are ignored: the manager may have gone */
    errno = error;
}

void notify_status(const char *text)
{
    char line[600];
    snprintf(line, sizeof line, "STATUS=%s", quote_text(text));
    notify_send(quote_text(line)); /* systemd ignores a status that is cut inside a character */
}
