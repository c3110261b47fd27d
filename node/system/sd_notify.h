/* sd_notify: reports this process's state to its service manager with the sd_notify(3) protocol:
 * lines of NAME=value, in datagrams to the socket that $NOTIFY_SOCKET names. */
#ifndef TOYSTORE_SYSTEM_SD_NOTIFY_H
#define TOYSTORE_SYSTEM_SD_NOTIFY_H

#include <stdbool.h>

/* Opens a socket for notifications to the service manager at $NOTIFY_SOCKET. Call this once, before
 * the other functions. Returns false if there is no service manager; the other functions then do
 * nothing. */
bool notify_open(void);
/* Sends lines like "READY=1" to the service manager. Safe in a signal handler. */
void notify_send(const char *lines);
/* Sends the service manager one line of status text, which `systemctl status` shows. */
void notify_status(const char *text);

#endif
