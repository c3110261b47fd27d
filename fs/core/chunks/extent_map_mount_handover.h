/* extent_map_mount_handover: serializes extent maps for a mount's handover to a new process
 * (store/mount_handover_encoding.h). A stored segment is passed as the name of its chunk, and any
 * other one with its bytes. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_EXTENT_MAP_MOUNT_HANDOVER_H
#define TOYSTORE_FS_CORE_CHUNKS_EXTENT_MAP_MOUNT_HANDOVER_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/mount_handover_encoding.h"

/* The segments serialized so far, so that extent maps still share them after a handover. Set `fs`,
 * and zero the rest. */
struct segment_table {
    struct fs *fs;
    struct segments all;
    /* while the state is saved: a segment's address -> its index in this table, from 1 */
    struct map numbers;
};

void segment_table_free(struct segment_table *table);

/* Serializes `map`, or deserializes into an empty one. None of its data may be uploading. */
void extent_map_state(struct state_io *io, struct segment_table *table, struct extent_map *map);

#endif
