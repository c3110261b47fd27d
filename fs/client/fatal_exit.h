/* Ends the process of a command that is safe to kill at any point, and for which an error therefore
 * takes the same path as a kill. */
#ifndef TOYSTORE_FS_CLIENT_FATAL_EXIT_H
#define TOYSTORE_FS_CLIENT_FATAL_EXIT_H

#include "client/client.h"
#include "client/progress.h"

/* Prints "toystore: OBJECT: MESSAGE" and ends the process with `status`. */
[[noreturn]] void run_stop(int status, const char *object, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Ends the process after a failure that has been printed. */
[[noreturn]] void run_exit(int status);
[[noreturn]] void run_stop_disconnected(const struct store_client *client);
/* Makes run_stop() and run_exit() call `before_exit` with the exit status. */
void run_at_exit(void (*before_exit)(int status));

/* Makes an error of the scratch file (spill_space()) end the process before bad data is read. Also
 * keeps the client's connection and timers served during long work on that file. */
void run_watch_spill(const struct store_client *client);

/* The progress bar of this process. run_stop() ends its line. */
extern struct progress run_progress;

#endif
