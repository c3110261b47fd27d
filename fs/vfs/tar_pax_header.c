/* Writes the headers of tar archives in the pax format; see tar_pax_header.h. */
#include "vfs/tar_pax_header.h"

#include "base/utf8.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

enum { NAME_FIELD_SIZE = 100 };

struct header {
    char name[NAME_FIELD_SIZE], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8];
    char type, target[NAME_FIELD_SIZE];
    char magic[6], version[2], user[32], group[32], major[8], minor[8], prefix[155], rest[12];
};
static_assert(sizeof(struct header) == PAX_BLOCK, "a header is a block");

/* ---- records: "LENGTH KEY=VALUE\n", where the length counts its own digits ---- */

static void record(struct buf *records, const char *key, struct slice value)
{
    char head[24];
    size_t rest = strlen(key) + value.size + 3, size = rest + 1;
    while (size != rest + (size_t)snprintf(head, sizeof head, "%zu", size))
        size = rest + strlen(head);
    buf_append(records, head, strlen(head));
    buf_append(records, " ", 1);
    buf_append(records, key, strlen(key));
    buf_append(records, "=", 1);
    buf_append(records, value.data, value.size);
    buf_append(records, "\n", 1);
}

static void number_record(struct buf *records, const char *key, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    record(records, key, slice_str(text));
}

/* Appends a pax record with a time as SECONDS.NANOSECONDS. Before 1970 the fraction is negative
 * too: -0.25 is 250 ms before the epoch. */
static void time_record(struct buf *records, const char *key, struct timespec time)
{
    char text[40];
    bool before = time.tv_sec < 0;
    int64_t seconds = before && time.tv_nsec > 0 ? time.tv_sec + 1 : time.tv_sec;
    long ns = before && time.tv_nsec > 0 ? 1000000000 - time.tv_nsec : time.tv_nsec;
    snprintf(text, sizeof text, "%s%" PRId64 ".%09ld", before ? "-" : "",
             before ? -seconds : seconds, ns);
    record(records, key, slice_str(text));
}

/* Appends the SCHILY.xattr.NAME record of an extended attribute. A key ends at the first "=", so
 * "=" in the name is escaped as %3D, as in GNU tar. bsdtar decodes no escape in this record, so "%"
 * becomes %25 only where it would look like one. */
void pax_xattr(struct buf *records, const char *name, struct slice value)
{
    struct buf key = {0};
    buf_append(&key, "SCHILY.xattr.", strlen("SCHILY.xattr."));
    for (const char *at = name; *at; at++) {
        bool is_ambiguous = *at == '%' && isxdigit((uint8_t)at[1]) && isxdigit((uint8_t)at[2]);
        const char *escaped = is_ambiguous ? "%25" : *at == '=' ? "%3D" : NULL;
        buf_append(&key, escaped ? escaped : at, escaped ? 3 : 1);
    }
    buf_append(&key, "", 1);
    record(records, (const char *)key.blob->data, value);
    buf_free(&key);
}

void pax_acl(struct buf *records, bool is_default, struct slice text)
{
    record(records, is_default ? "SCHILY.acl.default" : "SCHILY.acl.access", text);
}

void pax_comment(struct buf *records, struct slice text)
{
    record(records, "comment", text);
}

/* ---- headers ---- */

static uint64_t largest(size_t size)
{
    return (UINT64_C(1) << (3 * (size - 1))) - 1;
}

/* Writes an octal field. If the number is too large, writes the maximum and returns false. */
static bool octal(char *field, size_t size, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%0*" PRIo64, (int)size - 1, min_u64(number, largest(size)));
    memcpy(field, text, size);
    return number <= largest(size);
}

/* Writes a number in GNU tar's base-256 notation: big-endian, with the first bit set. */
static void base_256(char *field, size_t size, uint64_t number)
{
    for (size_t i = size; i-- > 1; number >>= 8)
        field[i] = (char)(number & 0xff);
    field[0] = (char)0x80;
}

/* Writes a text field. If the text is too long, truncates it and returns false. */
static bool text(char *field, size_t size, const char *value)
{
    size_t length = strlen(value);
    memcpy(field, value, min_size(size, length));
    return length <= size;
}

static char type_of(const struct pax_entry *entry)
{
    mode_t mode = entry->attr.st_mode;
    return entry->linked    ? '1'
           : S_ISLNK(mode)  ? '2'
           : S_ISCHR(mode)  ? '3'
           : S_ISBLK(mode)  ? '4'
           : S_ISDIR(mode)  ? '5'
           : S_ISFIFO(mode) ? '6'
                            : '0';
}

static void append_header(struct buf *out, struct header *header)
{
    unsigned sum = 0;
    memcpy(header->magic, "ustar", 6);
    memcpy(header->version, "00", 2);
    memset(header->checksum, ' ', sizeof header->checksum);
    for (size_t i = 0; i < sizeof *header; i++)
        sum += ((const uint8_t *)header)[i];
    octal(header->checksum, 7, sum);
    buf_append(out, header, sizeof *header);
}

static void fill_block(struct buf *out)
{
    static const uint8_t zeros[PAX_BLOCK];
    buf_append(out, zeros, -out->size % PAX_BLOCK);
}

static void append_records(struct buf *out, struct header header, const struct buf *records)
{
    octal(header.mode, sizeof header.mode, 0644);
    octal(header.uid, sizeof header.uid, 0);
    octal(header.gid, sizeof header.gid, 0);
    octal(header.mtime, sizeof header.mtime, 0);
    octal(header.size, sizeof header.size, records->size);
    append_header(out, &header);
    buf_append(out, records->blob->data, records->size);
    fill_block(out);
}

void pax_global_comment(struct buf *out, struct slice text)
{
    struct buf records = {0};
    pax_comment(&records, text);
    append_records(out, (struct header){.name = PAX_GLOBAL_NAME, .type = 'g'}, &records);
    buf_free(&records);
}

/* ---- holes: GNU tar's sparse format 1.0 ---- */

/* Appends the sparse map: the number of pieces, then the offset and size of each, one per line. */
static void append_map(struct buf *map, const struct pax_entry *entry)
{
    char line[48];
    buf_append(map, line, (size_t)snprintf(line, sizeof line, "%zu\n", entry->piece_count));
    for (size_t i = 0; i < entry->piece_count; i++)
        buf_append(map, line,
                   (size_t)snprintf(line, sizeof line, "%" PRIu64 "\n%" PRIu64 "\n",
                                    entry->pieces[i].offset, entry->pieces[i].size));
    fill_block(map);
}

/* Puts a placeholder name in `header`, and the real name of a sparse member in a record. A reader
 * that does not know the sparse format extracts the file as GNUSparseFile.0/NAME. */
static void name_sparse(struct header *header, struct buf *records, const struct pax_entry *entry)
{
    const char *slash = strrchr(entry->path, '/');
    char name[sizeof header->name + 1];
    snprintf(name, sizeof name, "GNUSparseFile.0/%s", slash ? slash + 1 : entry->path);
    text(header->name, sizeof header->name, name);
    record(records, "GNU.sparse.name", slice_str(entry->path));
}

static uint64_t stored_size(const struct pax_entry *entry)
{
    uint64_t size = 0;
    if (type_of(entry) != '0')
        return 0;
    if (entry->pieces == NULL)
        return (uint64_t)entry->attr.st_size;
    for (size_t i = 0; i < entry->piece_count; i++)
        size += entry->pieces[i].size;
    return size;
}

/* Writes a path or link target into its header field. A longer one also goes into the record `key`.
 * One that is not UTF-8 goes into `long_names` instead, as a header of `type`; see
 * tar_pax_header.h. */
static void set_name(char field[static NAME_FIELD_SIZE], const char *name, const char *key,
                     struct buf *records, char type, struct buf *long_names)
{
    if (text(field, NAME_FIELD_SIZE, name))
        return;
    if (utf8_is_valid(slice_str(name))) {
        record(records, key, slice_str(name));
        return;
    }
    struct buf body = {0};
    buf_append(&body, name, strlen(name) + 1);
    append_records(long_names, (struct header){.name = "././@LongLink", .type = type}, &body);
    buf_free(&body);
}

/* Writes the size of the member's data. From 8 GiB on, that takes a record. But Python's tarfile
 * silently misreads a sparse member with that record, so such a member gets base 256, which every
 * reader of GNU tar's sparse format knows. */
static void set_size(struct header *header, struct buf *records, uint64_t size, bool is_sparse)
{
    if (octal(header->size, sizeof header->size, size))
        return;
    if (is_sparse)
        base_256(header->size, sizeof header->size, size);
    else
        number_record(records, "size", size);
}

void pax_begin(struct buf *out, const struct pax_entry *entry)
{
    const struct stat *attr = &entry->attr;
    struct header header = {.type = type_of(entry)};
    struct buf records = {0}, long_names = {0}, map = {0};
    if (entry->pieces) {
        append_map(&map, entry);
        number_record(&records, "GNU.sparse.major", 1);
        number_record(&records, "GNU.sparse.minor", 0);
        number_record(&records, "GNU.sparse.realsize", (uint64_t)attr->st_size);
    }
    if (entry->pieces && utf8_is_valid(slice_str(entry->path)))
        name_sparse(&header, &records, entry);
    else
        set_name(header.name, entry->path, "path", &records, 'L', &long_names);
    if (entry->target)
        set_name(header.target, entry->target, "linkpath", &records, 'K', &long_names);
    octal(header.mode, sizeof header.mode, attr->st_mode & 07777);
    if (!octal(header.uid, sizeof header.uid, attr->st_uid))
        number_record(&records, "uid", attr->st_uid);
    if (!octal(header.gid, sizeof header.gid, attr->st_gid))
        number_record(&records, "gid", attr->st_gid);
    set_size(&header, &records, map.size + stored_size(entry), entry->pieces != NULL);
    octal(header.mtime, sizeof header.mtime, attr->st_mtime < 0 ? 0 : (uint64_t)attr->st_mtime);
    octal(header.major, sizeof header.major, major(attr->st_rdev));
    octal(header.minor, sizeof header.minor, minor(attr->st_rdev));
    time_record(&records, "mtime", attr->st_mtim);
    time_record(&records, "atime", attr->st_atim);
    buf_append(&records, buf_slice(&entry->records).data, entry->records.size);
    append_records(out, (struct header){.name = PAX_HEADER_NAME, .type = 'x'}, &records);
    buf_append(out, buf_slice(&long_names).data, long_names.size);
    append_header(out, &header);
    buf_append(out, buf_slice(&map).data, map.size);
    buf_free(&records);
    buf_free(&long_names);
    buf_free(&map);
}
