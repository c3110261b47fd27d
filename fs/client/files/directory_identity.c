/* The identity of a directory; see directory_identity.h. */
#include "client/files/directory_identity.h"

#include "rules/key.h"

#include <stdio.h>
#include <stdlib.h>

static void directory_on_record(void *arg, const struct toystore_result *result)
{
    struct directory *directory = arg;
    const struct toystore_version *version =
        result->status == TOYSTORE_OK && result->version_count > 0 ? &result->versions[0] : NULL;
    struct vfs_result failure = {.why = ""};
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        failure = (struct vfs_result){.error = -EIO,
                                      .status = result->status,
                                      .why = toystore_status_meaning(result->status)};
    } else if (version == NULL || version->kind != TOYSTORE_DIRECTORY) {
        failure.error = version ? -ENOTDIR : -ENOENT;
    } else {
        const struct toystore_op *file = &version->attributes.file;
        directory->file = op_from_public(file->sequence ? *file : version->op);
        key_entries(&directory->prefix, slice_str(directory->lookup.key), version->attributes.flags,
                    &directory->file, slice_public(version->value));
    }
    lookup_take_error(&directory->lookup, &failure);
}

bool directory_find(struct store_client *client, const char *path, struct directory *ret)
{
    *ret = (struct directory){0};
    if (!lookup_run(client, LOOKUP_TARGET, path, &ret->lookup))
        return false;
    if (ret->lookup.key[0] == '\0') /* the root has no id, and its prefix is empty */
        return true;
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(ret->lookup.key), .strict = 1};
    if (!remote_call(client->remote, &get, directory_on_record, ret)) {
        ret->lookup.error = -EPIPE;
        ret->lookup.exit_status = EXIT_NO_QUORUM;
    }
    return ret->lookup.error == 0;
}

bool directory_is_gone(const struct directory *directory)
{
    int error = directory->lookup.error;
    return lookup_is_absent(&directory->lookup) || error == -EXDEV || error == -ELOOP;
}

void directory_free(struct directory *directory)
{
    lookup_free(&directory->lookup);
    buf_free(&directory->prefix);
}

bool directory_has_moved(struct store_client *client, const struct op_id *file, struct slice path,
                         const char *setting)
{
    struct directory directory;
    char *text = base_string(path);
    bool found = directory_find(client, text, &directory);
    bool moved = found ? !op_id_equal(&directory.file, file) : directory_is_gone(&directory);
    if (!found && !moved)
        client_say(
            "%s: cannot check whether the %s is still at this path: %s", quote_name(text), setting,
            directory.lookup.error == -EPIPE ? remote_error(client->remote) : directory.lookup.why);
    directory_free(&directory);
    free(text);
    return moved;
}
