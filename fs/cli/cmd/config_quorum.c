/* Reads and changes `toystore config quorum`. The node makes the change
 * (core/move/quorum_change.h). */
#include "cli/cmd/config_quorum.h"

#include "client/settings/admin_change_log.h"
#include "fs/core/store/json_report_decode.h"
#include "wire/messages.h"
#include "wire/reports.h"

#include <stdlib.h>

json_t *config_quorum_read(struct cli *cli)
{
    if (!client_is_ready(&cli->client)) {
        cli->client.exit_status = EXIT_NO_QUORUM;
        return NULL;
    }
    struct status_report *status = CLIENT_FETCH(status_report, &cli->client, "status", "");
    if (status == NULL)
        return NULL;
    /* While a node is too old to report the setting, its cluster cannot have changed it. */
    json_t *value = json_string(field_or(status->quorum, "sloppy"));
    report_free(status);
    return value;
}

static int request_change(struct store_client *client, const char *word)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *message = NULL;
    if (!remote_change(client->remote, "quorum", word, false, false, &status, &message))
        return client_finish_put(client, false);
    if (status != TOYSTORE_OK || message[0] != '\0')
        client_say("quorum %s: %s", word,
                   message[0] != '\0' ? message : toystore_status_meaning(status));
    free(message);
    return client_exit_of(status);
}

int config_quorum_change(struct cli *cli, const char *word)
{
    struct store_client *client = &cli->client;
    bool is_strict = strcmp(word, "strict") == 0;
    if (!is_strict && strcmp(word, "sloppy") != 0) {
        client_say("invalid quorum \"%s\": give strict or sloppy", quote_escaped(slice_str(word)));
        return EXIT_USAGE;
    }
    if (!client_is_ready(client))
        return EXIT_NO_QUORUM;
    struct status_report *status = CLIENT_FETCH(status_report, client, "status", "");
    if (status == NULL)
        return client->exit_status;
    /* Not the active version, which a node that was cut off may not have learned yet. */
    bool is_supported = field_or(status->protocol_minimum, 0) >= PROTOCOL_QUORUM_SETTING;
    report_free(status);
    if (!is_supported && is_strict) {
        client_say("quorum strict: older releases would ignore this setting, and the cluster still "
                   "admits them; see toystore upgrade. Until then, use --strict-quorum on every "
                   "node and mount");
        return EXIT_NO;
    }
    if (!is_supported)
        return EXIT_DONE; /* the cluster cannot be strict yet */
    struct logged_change logged = change_describe("setting", "set quorum to %s", word);
    change_log_begin(client->remote, &logged);
    return change_log_end(client->remote, &logged, request_change(client, word));
}
