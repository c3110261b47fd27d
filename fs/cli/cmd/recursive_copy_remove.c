/* The commands `toystore rm -r` and `toystore cp`, which remove and copy directory trees. */
#include "base/name_quoting.h"
#include "buckets/public_access.h"
#include "cli/cli.h"
#include "cli/json_file_names.h"
#include "cli/locks/garbage_list_reader.h"
#include "client/connection/cluster_version.h"
#include "client/interrupt.h"
#include "client/trees/copy_tree.h"
#include "client/trees/remove_tree.h"

#include <jansson.h>

static void print_json(const char *path, json_t *members)
{
    json_t *object = json_object();
    json_names_set(object, "path", slice_str(path));
    json_object_update_new(object, members);
    json_names_print(object, 0);
    json_decref(object);
}

/* The chunks go only after a grace period for open files. */
static int await_space(struct store_client *client, const char *path)
{
    struct store_io io;
    if (!cluster_allows(client, PROTOCOL_OPEN_FILES))
        return EXIT_DONE;
    store_io_open(&io, client->remote);
    const char *failure = garbage_await_own(&io);
    if (failure != NULL)
        client_say("%s: removed, but its space is not free yet: %s; the storage nodes free the "
                   "rest, see toystore status",
                   quote_name(path), failure);
    store_io_close(&io);
    return failure == NULL ? EXIT_DONE : EXIT_NO;
}

int run_rm_tree(struct cli *cli)
{
    struct tree_removal removal = {
        .path = cli->argv[1], .takes_snapshot = !cli->no_snapshot, .waits = !cli->change.no_wait};
    int status = remove_tree(&cli->client, &removal);
    if (status == EXIT_DONE && removal.waits && removal.undo[0] == '\0') /* an undo keeps it all */
        status = await_space(&cli->client, removal.path);
    if (cli->json && removal.is_removed)
        print_json(removal.path,
                   json_pack("{s:s?, s:I}", "snapshot", removal.undo[0] ? removal.undo : NULL,
                             "freed", (json_int_t)removal.freed));
    interrupt_deliver();
    return status;
}

int run_cp(struct cli *cli)
{
    struct tree_copy copy = {
        .source = cli->argv[1], .target = cli->argv[2], .is_recursive = cli->recursive};
    int status = copy_tree(&cli->client, &copy);
    if (status == EXIT_DONE)
        bucket_announce_if_public(&cli->client, copy.target);
    if (status == EXIT_DONE && cli->json)
        print_json(copy.target, json_pack("{s:I, s:I}", "files", (json_int_t)copy.totals.names,
                                          "bytes", (json_int_t)copy.totals.bytes));
    if (status != EXIT_DONE)
        interrupt_deliver();
    return status;
}
