/* Connects to the node that the command line names, or else to this machine's service. */
#include "client/client.h"
#include "client/wait_messages.h"
#include "startup/host.h"
#include "options/options.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define SERVICE_FILE "/etc/toystore/toystored.conf"
#define SERVICE_LINK "/etc/systemd/system/multi-user.target.wants/toystored.service"
#define SERVICE_DATA "/var/lib/toystore/node"
const char client_default_node[] = "127.0.0.1:3001";
enum { CONNECT_MS = 200, REFUSALS_SURE = 2 };

/* Finds the address of this machine's service in the way that the node itself does. */
static bool find_service(char *ret_node, size_t size)
{
    struct toystore_config config;
    struct options_more more = {.file = SERVICE_FILE};
    struct host_found address;
    char error[400];
    if (access(SERVICE_FILE, R_OK) != 0)
        return false;
    toystore_config_init(&config);
    bool found = options_finish(&config, &more, error, sizeof error) == 0 &&
                 host_find(&config, &more, &address, error, sizeof error) == 0;
    if (found)
        snprintf(ret_node, size, strchr(address.host, ':') ? "[%s]:%u" : "%s:%u", address.host,
                 config.rpc_port);
    options_more_free(&more);
    toystore_config_free(&config);
    return found;
}

bool client_machine_has_node(void)
{
    struct toystore_config config;
    struct options_more more = {.file = access(SERVICE_FILE, R_OK) == 0 ? SERVICE_FILE : NULL};
    struct stat attr;
    char error[400];
    toystore_config_init(&config);
    /* A file with errors has been edited, which only a node needs. */
    bool has_node = (more.file && options_finish(&config, &more, error, sizeof error) != 0) ||
                    lstat(SERVICE_LINK, &attr) == 0 || config.data != NULL ||
                    stat(SERVICE_DATA, &attr) == 0;
    options_more_free(&more);
    toystore_config_free(&config);
    return has_node;
}

struct remote *client_connect_once(struct store_client *client, char *error, size_t error_size)
{
    static char service[300];
    struct remote *remote = remote_open(client->node, error, error_size);
    if (remote == NULL && !remote_refused() && client->node == client_default_node &&
        find_service(service, sizeof service)) {
        client->node = service;
        remote = remote_open(client->node, error, error_size);
    }
    return remote;
}

/* Connects to the node, and returns the connection, or NULL with the cause in `error`. Retries
 * until the deadline of --wait, because the node may be starting. A refusal is final when it is
 * repeated: a node that is shutting down looks the same, but only once. */
struct remote *client_connect(struct store_client *client, char *error, size_t error_size)
{
    struct remote *remote = client_connect_once(client, error, error_size);
    unsigned refusals = remote_refused();
    while (remote == NULL && refusals < REFUSALS_SURE && remote_left_ms() > 0) {
        waiting_because(error);
        waiting_sleep(CONNECT_MS);
        remote = client_connect_once(client, error, error_size);
        refusals = remote_refused() ? refusals + 1 : 0;
    }
    waiting_because("");
    return remote;
}
