/* The records of pax headers: any bytes are safe to read, and what tar_pax_header.h writes is read
 * back. */
#include "fuzz.h"

#include "backup/format/etag_comment.h"
#include "vfs/xattr_array.h"
#include "backup/format/pax_records.h"
#include "backup/format/tar_trailer.h"
#include "vfs/tar_pax_header.h"

#include <stdlib.h>

void fuzz_one(struct slice bytes)
{
    struct pax_overrides global = {0};
    struct pax_records records;
    pax_records_read(bytes, &global, &records);
    origin_decode(records.comment);
    struct slice rest = bytes, comment = trailer_take_comment(&rest);
    assert(comment.size == 0 ? rest.size == bytes.size : rest.size + comment.size < bytes.size);
    if (records.overrides.set & VFS_SET_MTIME)
        assert(records.overrides.mtime.tv_nsec >= 0 &&
               records.overrides.mtime.tv_nsec < 1000000000);
    for (size_t i = 0; i < records.xattr_count; i++)
        assert(strlen(records.xattrs[i].name) + records.xattrs[i].value.size < bytes.size);
    xattrs_free(records.xattrs, records.xattr_count);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const names[] = {"user.plain", "user.a=b", "user.a%3Db",
                                        "user.%",     "user.%=",  "user.%%3d"};
    const char *name = names[prng_below(prng, ARRAY_COUNT(names))];
    struct pax_entry entry = {.path = "file", .attr.st_mode = S_IFREG | 01750};
    entry.attr.st_mtim.tv_sec = (time_t)prng_below(prng, 5) - 2;
    entry.attr.st_mtim.tv_nsec = (long)prng_below(prng, 4) * 250000000;
    pax_xattr(&entry.records, name, slice_of("a\0\n", 3));
    uint64_t origin = prng_next(prng) >> prng_below(prng, 64);
    origin_record(origin, &entry.records);
    struct buf header = {0};
    pax_begin(&header, &entry);

    struct pax_overrides global = {0};
    struct pax_records records;
    bool valid = pax_records_read(buf_slice(&header), &global, &records);
    assert(valid && records.by_toystore && records.xattr_count == 1);
    assert(origin_decode(records.comment) == origin);
    assert(records.has_mode && records.mode == 01750);
    assert(strcmp(records.xattrs[0].name, name) == 0 && records.xattrs[0].value.size == 3);
    assert(records.overrides.mtime.tv_sec == entry.attr.st_mtim.tv_sec &&
           records.overrides.mtime.tv_nsec == entry.attr.st_mtim.tv_nsec);
    xattrs_free(records.xattrs, records.xattr_count);
    if (prng_below(prng, 4) == 0)
        pax_global_comment(out, slice_str(name));
    buf_append(out, buf_slice(&header).data, header.size);
    buf_free(&header);
    buf_free(&entry.records);
}
