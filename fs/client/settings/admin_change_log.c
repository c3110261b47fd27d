/* Adds a command's change to the log of administrative changes; see admin_change_log.h. */
#include "client/settings/admin_change_log.h"

#include "client/client.h"
#include "wire/messages.h"

#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { WAIT_MS = 2000 };

/* 0 after the first timeout, so that a command with many changes waits only once. */
static unsigned wait_ms = WAIT_MS;

struct logged_change change_describe(const char *topic, const char *format, ...)
{
    struct logged_change change = {.topic = topic};
    char text[2 * TOYSTORE_KEY_SIZE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    admin_text_shorten(slice_str(text), change.text);
    return change;
}

/* Under sudo, the name is "CALLER as USER". */
static void name_user(char ret[ADMIN_WORD_MAX + 1])
{
    const struct passwd *user = getpwuid(geteuid());
    const char *caller = getenv("SUDO_USER");
    int used = caller != NULL && caller[0] ? snprintf(ret, ADMIN_WORD_MAX, "%.32s as ", caller) : 0;
    if (user != NULL)
        snprintf(ret + used, (size_t)(ADMIN_WORD_MAX + 1 - used), "%s", user->pw_name);
    else
        snprintf(ret + used, (size_t)(ADMIN_WORD_MAX + 1 - used), "%u", (unsigned)geteuid());
}

void change_log_begin(struct remote *remote, struct logged_change *change)
{
    char user[ADMIN_WORD_MAX + 1], machine[ADMIN_WORD_MAX + 1] = "";
    if (change == NULL || change->state != LOGGED_NOT_BEGUN)
        return;
    name_user(user);
    gethostname(machine, sizeof machine);
    machine[ADMIN_WORD_MAX] = '\0';
    change->refusal = remote_log(remote, &(struct log_request){.action = ADMIN_BEGIN,
                                                               .topic = slice_str(change->topic),
                                                               .text = slice_str(change->text),
                                                               .user = slice_str(user),
                                                               .machine = slice_str(machine)});
    change->state = change->refusal == TOYSTORE_OK ? LOGGED_ANNOUNCED : LOGGED_REFUSED;
}

static void warn(const struct logged_change *change, enum toystore_status status)
{
    if (status == TOYSTORE_NO_METHOD)
        fputs("toystore: warning: toystore log will not list this change, because the node runs "
              "an older release\n",
              stderr);
    else if (change->state == LOGGED_REFUSED)
        client_say("warning: toystore log will not list this change: %s",
                   status == TOYSTORE_BUSY ? "too many changes wait for it; see toystore status"
                                           : toystore_status_meaning(status));
    else if (status == TOYSTORE_TIMEOUT)
        fputs("toystore: warning: toystore log does not list this change yet, because its record "
              "cannot be written; the node keeps trying\n",
              stderr);
    else if (status != TOYSTORE_OK)
        fputs("toystore: warning: the node has stopped answering, so toystore log may list this "
              "change late, with an unknown outcome, or not at all\n",
              stderr);
}

int change_log_end(struct remote *remote, struct logged_change *change, int exit_status)
{
    if (change == NULL || change->state == LOGGED_NOT_BEGUN)
        return exit_status;
    struct log_request request = {.action = exit_status == EXIT_DONE            ? ADMIN_MADE
                                            : exit_status == EXIT_INDETERMINATE ? ADMIN_PERHAPS_MADE
                                                                                : ADMIN_NOT_MADE,
                                  .wait_ms = wait_ms};
    enum toystore_status status =
        change->state == LOGGED_ANNOUNCED ? remote_log(remote, &request) : change->refusal;
    if (status == TOYSTORE_TIMEOUT)
        wait_ms = 0;
    if (request.action != ADMIN_NOT_MADE)
        warn(change, status);
    change->state = LOGGED_NOT_BEGUN;
    return exit_status;
}
