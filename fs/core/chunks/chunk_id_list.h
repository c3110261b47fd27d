/* chunk_id_list: a list of the names of chunks and pages of one file. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_CHUNK_ID_LIST_H
#define TOYSTORE_FS_CORE_CHUNKS_CHUNK_ID_LIST_H

#include "fs/core/store/pending_file_cleanups.h"

#include <stdlib.h>

/* A growable array of chunk and page names. A zeroed list is empty. */
struct piece_list {
    struct leftover_piece *items;
    size_t count, capacity;
};

static inline void piece_list_add(struct piece_list *list, struct toystore_op name, bool is_page)
{
    ARRAY_RESERVE(list->items, list->count, list->capacity, 16);
    list->items[list->count++] = (struct leftover_piece){name, is_page};
}

static inline void piece_list_free(struct piece_list *list)
{
    free(list->items);
    *list = (struct piece_list){0};
}

/* The name of a chunk or page without padding bytes, for use as the key of a map. */
struct piece_key {
    uint64_t sequence;
    uint8_t session[SESSION_SIZE];
    uint32_t is_page;
};

static inline struct piece_key piece_key_of(const struct toystore_op *name, bool is_page)
{
    struct piece_key key = {.sequence = name->sequence, .is_page = is_page};
    memcpy(key.session, name->session, sizeof key.session);
    return key;
}

#endif
