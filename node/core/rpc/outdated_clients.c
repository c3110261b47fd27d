/* outdated_clients: see outdated_clients.h. If there are too many, the others are listed once the
 * first ones have ended. */
#include "core/rpc/outdated_clients.h"

#include "core/members/members.h"
#include "core/rpc/rpc_priv.h"
#include "wire/reports.h"

#include <stdio.h>

/* How long a refused client stays in reports; it keeps retrying. */
enum { LISTED_MS = 6 * MISMATCH_BACKOFF_MS };

/* A command is no member, and prints the refusal itself. A storage node stays a member. */
static bool is_outdated_client(const struct core *core, const struct hello_request *hello)
{
    return hello->member == 1 && hello->version_high < core->protocol.lets_in &&
           slice_equal(hello->cluster_id, slice_of(core->self.cluster, CLUSTER_ID_SIZE));
}

void outdated_clients_on_hello(struct core *core, const char *host, struct slice params)
{
    struct hello_request hello;
    struct outdated_client *slot = NULL;
    if (!hello_request_decode(params, &hello) || !is_outdated_client(core, &hello))
        return;
    for (size_t i = 0; i < OUTDATED_CLIENTS_MAX; i++) {
        struct outdated_client *client = &core->rpc->outdated_clients[i];
        if (client->id == hello.node || (slot == NULL && client->until_us <= core->now_us))
            slot = client;
    }
    if (slot == NULL)
        return;
    slot->id = hello.node;
    slot->until_us = core->now_us + LISTED_MS * UINT64_C(1000);
    snprintf(slot->host, sizeof slot->host, "%s", host);
}

void outdated_clients_report(const struct core *core, struct arena *arena,
                             struct observed_info *observed)
{
    for (size_t i = 0; i < OUTDATED_CLIENTS_MAX; i++) {
        const struct outdated_client *client = &core->rpc->outdated_clients[i];
        if (client->until_us <= core->now_us)
            continue;
        const char *name = members_name(core, client->id);
        *REPORT_APPEND(arena, &observed->outdated_clients) =
            (struct outdated_client_info){.client_id = report_id(arena, client->id),
                                          .client_host = client->host,
                                          .client_name = {.value = name, .is_known = name != NULL}};
    }
}
