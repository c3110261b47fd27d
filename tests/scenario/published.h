/* published: gives a chunk a file record. A chunk that nothing refers to is never a loss. */
#ifndef TOYSTORE_TEST_PUBLISHED_H
#define TOYSTORE_TEST_PUBLISHED_H

#include "../file_bytes.h"
#include "cluster.h"
#include "rules/key.h"

static inline void publish_chunk(unsigned node, const char *chunk_key)
{
    char key[PART_KEY_SIZE_MAX];
    struct op_id file = key_file(slice_str(chunk_key));
    struct op_id chunk = key_part_name(slice_str(chunk_key));
    struct buf bytes = {0};
    file_put_head(&bytes, 1, 0);
    file_put_extent(&bytes, 0, &chunk, slice_str("its first bytes"));
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = key_part(key, KEY_FILES, &file, NULL),
                                   .exclusive = true,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&bytes))};
    assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_OK);
    buf_free(&bytes);
}

#endif
