/* Counts the requests of the servers in a node's process for `toystore top`. */
#include "embed/server_request_counters.h"

#include "embed/node_thread.h"

void node_load_set_server(struct toystore *node, const char *mount_point)
{
    load_set_server(driver_core(node->driver), mount_point);
}

void node_load_count(struct toystore *node, enum load_kind kind, const char *name,
                     struct load_sample sample)
{
    if (node != NULL)
        load_count(driver_core(node->driver), kind, name, sample);
}
