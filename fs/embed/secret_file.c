/* secret_file: loads the node's secrets, and reloads them when the file changes, so that a running
 * cluster can rotate its secret. The node also generates new keys once a day. The checks run from a
 * timer on the node's thread. */
#include "embed/node_thread.h"

#include "secret/credentials.h"

#include <stdio.h>
#include <stdlib.h>

enum { CHECK_INTERVAL_MS = 1000, KEY_LIFETIME_MS = 24 * 3600 * 1000 };

static int load_secrets(struct toystore *node, unsigned *ret_count, char *error, size_t error_size)
{
    struct secrets secrets = {0};
    int status = secrets_read(node->secret_file, &secrets, error, error_size);
    struct guard *guard =
        status == 0 ? guard_new(&secrets, driver_host(node->driver), error, error_size) : NULL;
    if (guard)
        driver_guard(node->driver, guard);
    *ret_count = secrets.count;
    return status == 0 && guard == NULL ? -ENOTSUP : status;
}

static void check_on_timer(void *arg)
{
    struct toystore *node = arg;
    char error[600] = "", line[700];
    unsigned count = 0;
    node->secret_is_polled = node->secret_file != NULL;
    if (!node->secret_is_polled)
        return;
    bool changed = text_changed(node->secret_file, &node->secret_seen);
    driver_after(node->driver, CHECK_INTERVAL_MS, check_on_timer, node);
    node->keys_ms += CHECK_INTERVAL_MS;
    if (!changed && node->keys_ms < KEY_LIFETIME_MS)
        return;
    node->keys_ms = 0;
    int status = load_secrets(node, &count, error, sizeof error);
    if (status < 0)
        snprintf(line, sizeof line, "%s; the previous secrets stay in use", error);
    else
        snprintf(line, sizeof line, "%s has changed: %u secret%s now accepted", node->secret_file,
                 count, count == 1 ? " is" : "s are");
    if (changed)
        node_log(node, status < 0 ? 1 : 2, line);
}

int toystore_secret_file(struct toystore *node, const char *file, char *error, size_t error_size)
{
    unsigned count;
    free(node->secret_file);
    node->secret_file = file ? text_path(file) : NULL;
    if (file == NULL) {
        driver_guard(node->driver, NULL);
        return 0;
    }
    text_changed(node->secret_file, &node->secret_seen);
    int status = load_secrets(node, &count, error, error_size);
    if (status == 0 && !node->secret_is_polled)
        driver_after(node->driver, CHECK_INTERVAL_MS, check_on_timer, node);
    node->secret_is_polled = node->secret_is_polled || status == 0;
    return status;
}
