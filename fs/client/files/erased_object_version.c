/* Looks an object version up in the history settings; see erased_object_version.h. */
#include "client/files/erased_object_version.h"

#include "rules/snapshot_settings.h"
#include "rules/key.h"

#include <stdlib.h>

struct search {
    struct op_id identity;
    bool is_done, is_found;
};

static void search_on_settings(void *arg, const struct toystore_result *result)
{
    struct search *search = arg;
    struct history_settings *settings = base_alloc(sizeof *settings);
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        history_settings_decode(slice_public(result->versions[0].value), settings))
        for (size_t i = 0; i < settings->forgotten_count; i++)
            search->is_found |= op_id_equal(&settings->forgotten[i].id, &search->identity);
    search->is_done = true;
    free(settings);
}

bool version_is_forgotten(struct remote *remote, const struct toystore_op *identity)
{
    struct search search = {.identity = op_from_public(*identity)};
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = {KEY_HISTORY, sizeof KEY_HISTORY - 1}, .strict = 1};
    uint64_t at_us = remote_at_us(remote);
    /* Other requests may be sent during the wait, and must still read the snapshot. */
    struct store_face face = remote_face(remote);
    remote_be_at(remote, 0);
    int error = face.submit(face.arg, &get, search_on_settings, &search);
    remote_be_at(remote, at_us);
    return error == 0 && remote_run(remote, &search.is_done) && search.is_found;
}
