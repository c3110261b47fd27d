/* Reads the members of a tar archive with libarchive; see tar_reader.h. */
#include "backup/format/tar_reader.h"

#include "backup/format/acl_text.h"
#include "backup/format/format.h"
#include "vfs/xattr_array.h"
#include "backup/format/etag_comment.h"
#include "backup/format/pax_records.h"
#include "client/client.h"
#include "tree/paths.h"
#include "backup/format/tar_output.h"
#include "backup/format/tar_source.h"
#include "backup/format/tar_trailer.h"

#include "base/name_quoting.h"
#include "fs/core/store/acl.h"
#include "vfs/tar_pax_header.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    LIBARCHIVE_XATTR_NAME_MAX = 128,
    /* Longest path in a list; the same as in a member's extended header. */
    LISTED_NAME_MAX = 1 << 20,
    /* Bytes to read after the last member: the end marker, the checksum or label, their padding,
     * and the beginning of another backup. */
    TRAILER_SIZE = TAR_OUTPUT_SIZE_MIN + TAR_END_MARKER_SIZE + PAX_BLOCK
};

enum reader_state {
    READER_READING,
    READER_RESYNCING, /* skipping to the next valid header after a corrupt one */
    READER_ENDED,
    READER_BROKEN
};

struct tar_reader {
    const char *file;
    int fd;
    struct archive *tar;
    struct tar_source source;
    struct pax_overrides global;
    struct progress *progress;
    struct label label;
    enum reader_state state;
    enum verification verification;
    bool quiet;
    bool in_member;   /* true if a member's header has been read, and data may follow */
    bool lost_header; /* true if a header was corrupt, or the end marker is missing */
    bool by_toystore; /* true if some release of toystore wrote the last member */
    uint64_t members;
    unsigned problems;
};

static void report(struct tar_reader *reader, const char *name, const char *why)
{
    if (!reader->quiet)
        report_path(name, why);
    reader->problems++;
}

/* Describes a read error. Detects truncation itself, which libarchive reports inconsistently. */
static const char *cause_of_failure(const struct tar_reader *reader)
{
    static const char truncated[] = "is truncated, so files are missing; use another copy";
    const struct tar_source *source = &reader->source;
    const char *why = archive_error_string(reader->tar);
    bool is_cut = source->is_exhausted && !source->failed;
    if (archive_format(reader->tar) != 0 || archive_errno(reader->tar) != EILSEQ)
        return is_cut ? truncated : why ? why : "has a header that cannot be read";
    if (tar_source_size(source) >= PAX_BLOCK)
        return "is not a tar archive";
    return trailer_is_cut_header(buf_slice(&source->window))
               ? truncated
               : "is shorter than a tar header, so it is truncated or no archive";
}

static void give_up(struct tar_reader *reader)
{
    report(reader, reader->file, cause_of_failure(reader));
    reader->state = READER_BROKEN;
}

static struct tar_reader *reader_open(const char *file, struct progress *progress, bool quiet)
{
    bool is_stdin = strcmp(file, "-") == 0;
    int fd = is_stdin ? dup(STDIN_FILENO) : open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        if (!quiet)
            report_path(file, strerror(errno));
        return NULL;
    }
    struct tar_reader *reader = base_alloc(sizeof *reader);
    *reader = (struct tar_reader){.file = is_stdin ? "standard input" : file,
                                  .fd = fd,
                                  .tar = archive_read_new(),
                                  .progress = progress,
                                  .quiet = quiet};
    archive_read_support_format_tar(reader->tar);
    archive_read_set_format_option(reader->tar, "tar", "hdrcharset", "BINARY");
    if (!tar_source_open(&reader->source, fd, reader->tar)) {
        give_up(reader);
        tar_reader_close(reader);
        return NULL;
    }
    return reader;
}

struct tar_reader *tar_reader_open(const char *file, struct progress *progress,
                                   enum verification verification)
{
    struct tar_reader *reader = reader_open(file, progress, false);
    if (reader) {
        reader->verification = verification;
        reader->source.is_summing = verification != VERIFY_NOTHING;
    }
    return reader;
}

void tar_reader_set_await(struct tar_reader *reader, void (*await)(void *arg, int fd), void *arg)
{
    reader->source.await = await;
    reader->source.await_arg = arg;
}

uint64_t tar_reader_size(const struct tar_reader *reader)
{
    return reader->source.file_size;
}

const struct label *tar_reader_label(const struct tar_reader *reader)
{
    return &reader->label;
}

bool tar_reader_peek(const char *file, struct label *ret)
{
    struct stat st;
    bool is_file = stat(file, &st) == 0 && S_ISREG(st.st_mode);
    struct tar_reader *reader = is_file ? reader_open(file, NULL, true) : NULL;
    if (reader == NULL)
        return false;
    member_free(tar_reader_next(reader));
    *ret = reader->label;
    return tar_reader_close(reader) || ret->state != LABEL_NONE;
}

bool tar_reader_is_broken(const struct tar_reader *reader)
{
    return reader->state == READER_BROKEN;
}

bool tar_reader_saw_all(const struct tar_reader *reader)
{
    return reader->state == READER_ENDED && !reader->lost_header;
}

bool tar_reader_close(struct tar_reader *reader)
{
    bool in_order = reader->problems == 0;
    archive_read_free(reader->tar);
    tar_source_free(&reader->source);
    close(reader->fd);
    free(reader);
    return in_order;
}

/* ---- extended attributes ---- */

static void add_xattr(struct member *member, const char *name, struct slice value)
{
    member->xattrs =
        base_realloc(member->xattrs, (member->xattr_count + 1) * sizeof *member->xattrs);
    member->xattrs[member->xattr_count++] = (struct vfs_xattr){
        base_string(slice_str(name)), slice_of(base_copy(value.data, value.size), value.size)};
}

/* Adds the entry's text ACL to the member as the extended attribute `name`, unless the member
 * already has that attribute. An ACL can be archived as text, as an extended attribute, or as
 * both. */
static void add_acl(struct tar_reader *reader, struct archive_entry *entry, const char *name,
                    struct member *member)
{
    struct buf acl = {0};
    for (size_t i = 0; i < member->xattr_count; i++)
        if (strcmp(member->xattrs[i].name, name) == 0)
            return;
    if (acl_of_entry(entry, name, &acl) < 0)
        report(reader, member->path,
               "its ACL names a user or group that this machine does not know; restored without "
               "that entry, and with no more for groups and others than it allowed");
    if (acl.size > 0)
        add_xattr(member, name, buf_slice(&acl));
    buf_free(&acl);
}

static void add_xattrs(struct tar_reader *reader, struct archive_entry *entry,
                       struct member *member)
{
    /* Some versions of bsdtar write only LIBARCHIVE.xattr records, which libarchive decodes. */
    const char *name;
    const void *value;
    size_t size;
    if (member->xattr_count == 0 && archive_entry_xattr_reset(entry) > 0)
        while (archive_entry_xattr_next(entry, &name, &value, &size) == ARCHIVE_OK)
            add_xattr(member, name, slice_of(value, size));
    add_acl(reader, entry, ACL_ACCESS, member);
    add_acl(reader, entry, ACL_DEFAULT, member);
}

/* ---- members ---- */

/* Returns true if libarchive's warning may be ignored: it has kept a name as bytes, or dropped an
 * extended attribute with a long name, which pax_records.h has read. */
static bool warning_is_harmless(struct tar_reader *reader, const struct member *member)
{
    const char *why = archive_error_string(reader->tar);
    if (why && strstr(why, "can't be converted"))
        return true;
    for (size_t i = 0; i < member->xattr_count; i++)
        if (3 * strlen(member->xattrs[i].name) > LIBARCHIVE_XATTR_NAME_MAX) /* 3: as %XX */
            return why == NULL || strstr(why, "xattr") != NULL;
    return false;
}

static struct member *member_new(struct archive_entry *entry, const struct pax_records *records)
{
    const struct pax_overrides *pax = &records->overrides;
    struct member *member = base_alloc(sizeof *member);
    *member = (struct member){.attr = *archive_entry_stat(entry),
                              .has_atime =
                                  archive_entry_atime_is_set(entry) || (pax->set & VFS_SET_ATIME),
                              .xattrs = records->xattrs,
                              .xattr_count = records->xattr_count,
                              .xattrs_are_complete = records->by_toystore};
    if (records->has_mode)
        member->attr.st_mode = (member->attr.st_mode & S_IFMT) | records->mode;
    if (pax->set & VFS_SET_UID)
        member->attr.st_uid = pax->uid;
    if (pax->set & VFS_SET_GID)
        member->attr.st_gid = pax->gid;
    if (pax->set & VFS_SET_ATIME)
        member->attr.st_atim = pax->atime;
    if (pax->set & VFS_SET_MTIME)
        member->attr.st_mtim = pax->mtime;
    return member;
}

/* Decodes the label from the first header blocks of the archive. */
static void read_label(struct tar_reader *reader, struct slice headers)
{
    if (trailer_is_global_header(headers))
        reader->label.state = LABEL_MALFORMED;
    label_decode(pax_records_first_comment(headers), &reader->label);
}

/* Builds a member from libarchive's entry and its raw header blocks. Returns NULL, after reporting
 * it, if the member has no name, or ".." in its name or hard link target. */
static struct member *read_member(struct tar_reader *reader, struct archive_entry *entry,
                                  struct slice headers, bool warned)
{
    struct pax_records records;
    bool valid = pax_records_read(headers, &reader->global, &records);
    struct member *member = member_new(entry, &records);
    const char *name = archive_entry_pathname(entry), *first = archive_entry_hardlink(entry);
    const char *symlink = archive_entry_symlink(entry), *why = NULL;
    member->number = reader->members++;
    if (member->number == 0)
        read_label(reader, headers);
    reader->by_toystore = records.by_toystore;
    reader->source.is_summing &= reader->label.has_checksum;
    if (records.by_toystore && name && strcmp(name, BACKUP_NOTICE) == 0) {
        if (member->attr.st_size == 0) {
            member_free(member);
            return NULL;
        }
        name = BACKUP_LOST;
    }
    member->has_settings = reader->label.has_settings;
    if (member->has_settings && !directory_settings_decode(records.comment, &member->settings))
        valid = member->has_settings = false;
    member->origin = origin_decode(records.comment);
    member->path = name ? path_clean(name) : NULL;
    if (first) {
        member->kind = MEMBER_HARD_LINK;
        member->target = path_clean(first);
    } else if (S_ISLNK(member->attr.st_mode)) {
        member->target = base_string(slice_str(symlink ? symlink : ""));
    }
    if (name == NULL || *name == '\0')
        why = "skipped a member that has no name";
    else if (member->path == NULL || (first && member->target == NULL))
        why = "not restored: a name with \"..\" could lead out of the target directory";
    if (why) {
        report(reader, name && *name ? name : reader->file, why);
        member_free(member);
        return NULL;
    }
    if (!valid || (warned && !warning_is_harmless(reader, member))) {
        why = archive_error_string(reader->tar);
        report(reader, name, why ? why : "its extended header is malformed");
    }
    if ((member->number == 0 && strcmp(name, BACKUP_GONE) == 0) ||
        (records.by_toystore && strcmp(name, BACKUP_MOVED) == 0))
        member->kind = MEMBER_DELETION_LIST;
    if (records.by_toystore && strcmp(name, BACKUP_LOST) == 0)
        member->kind = MEMBER_LOST_LIST;
    if (records.by_toystore && strncmp(name, BACKUP_BUCKETS, strlen(BACKUP_BUCKETS)) == 0)
        member->kind = MEMBER_BUCKET;
    add_xattrs(reader, entry, member);
    return member;
}

/* ---- the end ---- */

/* Reports that the archive has changed since it was written; with VERIFY_WARN only as a warning. */
static void fail_verification(struct tar_reader *reader, const char *why)
{
    if (reader->verification == VERIFY_NOTHING)
        return;
    bool is_required = reader->verification == VERIFY_REQUIRE;
    fprintf(stderr, "toystore: %s: %s%s\n", quote_name(reader->file), why,
            is_required ? "; use another copy, or restore it anyway with --accept-loss" : "");
    reader->problems += is_required;
}

/* Reports an error if `rest`, the bytes after the end marker, begin another backup, as after `cat
 * 1.tar 2.tar`. Other data may follow a backup on a device. */
static void refuse_second_backup(struct tar_reader *reader, struct slice rest)
{
    if (trailer_is_backup(rest))
        report(reader, reader->file,
               "another backup follows its end marker, and was not read; restore them one by one");
}

/* Verifies the checksum behind the end marker of an archive that has a label and members. */
static void end_labelled(struct tar_reader *reader)
{
    char computed[CHECKSUM_TEXT_SIZE] = "";
    if (reader->source.is_summing)
        checksum_text(tar_source_checksum(&reader->source), computed);
    struct slice rest = tar_source_trailer(&reader->source, reader->tar, TRAILER_SIZE);
    struct slice stored = slice_of(NULL, 0);
    if (reader->label.has_checksum || reader->label.state == LABEL_MALFORMED)
        stored = trailer_take_comment(&rest);
    if (reader->source.is_summing && !slice_equal(stored, slice_str(computed)))
        fail_verification(reader,
                          stored.size > 0
                              ? "does not match its checksum, so files from it may be corrupt"
                              : "has lost its checksum, so it was truncated, zeroed or edited, and "
                                "files from it may be corrupt or missing");
    else
        refuse_second_backup(reader, rest);
}

/* Verifies that only zeros follow the end marker of an old backup, which has no checksum. */
static void end_unlabelled(struct tar_reader *reader)
{
    if (reader->by_toystore && reader->verification != VERIFY_NOTHING &&
        (tar_source_trailer(&reader->source, reader->tar, TRAILER_SIZE).size > 0 ||
         !tar_source_ends_in_zeros(&reader->source, reader->tar)))
        fail_verification(reader, "has data behind its end marker, so a header was zeroed or "
                                  "another archive follows, and files may be missing");
}

/* Tells an intact archive without members from a backup whose beginning was zeroed or cut off.
 * `headers` are the blocks up to and including the end marker. */
static void end_without_members(struct tar_reader *reader, struct slice headers)
{
    const char *why = NULL;
    bool begins_with_zeros = trailer_skip_zeros(headers).size == 0;
    read_label(reader, headers);
    struct slice rest = tar_source_trailer(&reader->source, reader->tar, TRAILER_SIZE);
    uint64_t size = tar_source_size(&reader->source);
    if (reader->label.state != LABEL_NONE) {
        why = "has no members behind its label, so it was truncated or zeroed; use another copy";
    } else if (rest.size > 0) {
        if (size - rest.size == TAR_END_MARKER_SIZE)
            label_decode(trailer_take_comment(&rest), &reader->label);
        /* Only here: the members of an archive are worth restoring despite a changed label, which
         * the archive's checksum then reveals. */
        if (reader->label.has_wrong_hash)
            reader->label = (struct label){.state = LABEL_MALFORMED};
        if (reader->label.state == LABEL_NONE)
            why = "has data behind its end marker, so its beginning was zeroed; use another copy, "
                  "or extract what is left with tar --ignore-zeros";
        else
            refuse_second_backup(reader, rest);
    } else if (begins_with_zeros && !trailer_is_size_of_empty_archive(size)) {
        why = "has only zeros in place of its first headers, so it was zeroed; use another copy";
    } else {
        reader->label.state = LABEL_BLANK;
    }
    if (why == NULL)
        return;
    if (reader->label.state == LABEL_NONE)
        reader->label.state = LABEL_MALFORMED;
    report(reader, reader->file, why);
    reader->state = READER_BROKEN;
}

/* Marks the reader as ended, and verifies what follows the last member. `headers` are the blocks
 * that libarchive has consumed since then. It also reports the end of the archive when the file
 * stops before a header, and takes one block of zeros for an end marker. */
static void reach_end(struct tar_reader *reader, struct slice headers)
{
    bool has_marker =
        headers.size >= PAX_BLOCK &&
        trailer_skip_zeros(slice_of(headers.data + headers.size - PAX_BLOCK, PAX_BLOCK)).size == 0;
    reader->state = READER_ENDED;
    reader->lost_header |= !has_marker;
    if (reader->members == 0 && (has_marker || trailer_is_global_header(headers)))
        end_without_members(reader, headers);
    else if (!has_marker)
        report(reader, reader->file,
               "has no end marker: it is truncated, and files may be missing");
    else if (reader->label.state == LABEL_NONE)
        end_unlabelled(reader);
    else
        end_labelled(reader);
    if (has_marker && reader->state == READER_ENDED &&
        !tar_source_finish(&reader->source, reader->tar))
        give_up(reader);
}

static void update_progress(struct tar_reader *reader, size_t data_size)
{
    if (reader->progress == NULL)
        return;
    if (reader->progress->total_bytes > 0)
        reader->progress->done_bytes = tar_source_progress(&reader->source);
    else
        reader->progress->done_bytes += data_size;
    progress_update(reader->progress);
}

struct member *tar_reader_next(struct tar_reader *reader)
{
    struct member *member = NULL;
    while (member == NULL && reader->state <= READER_RESYNCING) {
        struct archive_entry *entry;
        /* Skipped here, so that the next header begins at the reader's position. */
        if (reader->in_member && archive_read_data_skip(reader->tar) < ARCHIVE_WARN) {
            give_up(reader);
            break;
        }
        tar_source_begin_header(&reader->source, reader->tar);
        int status = archive_read_next_header(reader->tar, &entry);
        struct slice headers = tar_source_end_header(&reader->source, reader->tar);
        reader->in_member = status == ARCHIVE_OK || status == ARCHIVE_WARN;
        if (status == ARCHIVE_EOF) {
            reach_end(reader, headers);
        } else if (status == ARCHIVE_RETRY) {
            if (reader->state == READER_READING)
                report(reader, reader->file, "has a corrupt header; skipping to the next member");
            reader->state = READER_RESYNCING;
            reader->lost_header = true;
        } else if (status < ARCHIVE_WARN) {
            give_up(reader);
        } else {
            reader->state = READER_READING;
            member = read_member(reader, entry, headers, status == ARCHIVE_WARN);
        }
    }
    update_progress(reader, 0);
    return member;
}

void tar_reader_verify_rest(struct tar_reader *reader)
{
    while (reader->source.is_summing && reader->state <= READER_RESYNCING)
        member_free(tar_reader_next(reader));
}

bool tar_reader_data(struct tar_reader *reader, uint64_t *ret_offset, struct slice *ret_data)
{
    const void *data = NULL;
    size_t size = 0;
    la_int64_t offset = 0;
    int status = ARCHIVE_OK;
    while (status == ARCHIVE_OK && size == 0)
        status = archive_read_data_block(reader->tar, &data, &size, &offset);
    if (status != ARCHIVE_OK && status != ARCHIVE_EOF)
        give_up(reader);
    *ret_offset = (uint64_t)offset;
    *ret_data = slice_of(data, size);
    update_progress(reader, size);
    return status == ARCHIVE_OK;
}

/* Calls `each` with the path in `name`, unless it is invalid, and empties that buffer. */
static void end_listed_name(struct tar_reader *reader, struct buf *name,
                            void (*each)(void *arg, const char *path), void *arg)
{
    buf_append(name, "", 1);
    const char *text = (const char *)buf_slice(name).data;
    char *path = path_clean(text);
    if (name->size > LISTED_NAME_MAX)
        report(reader, reader->file, "lists a path of more than 1 MiB, which is ignored");
    else if (path == NULL)
        report(reader, text, "not deleted: a name with \"..\" could lead out of the target");
    else if (*path)
        each(arg, path);
    free(path);
    name->size = 0;
}

void tar_reader_deletions(struct tar_reader *reader, void (*each)(void *arg, const char *path),
                          void *arg)
{
    struct buf name = {0};
    struct slice data;
    uint64_t offset;
    while (tar_reader_data(reader, &offset, &data)) {
        for (size_t at = 0, size; at < data.size; at += size + 1) {
            size = strnlen((const char *)data.data + at, data.size - at);
            buf_append(&name, data.data + at, min_size(size, LISTED_NAME_MAX - name.size));
            if (at + size < data.size)
                end_listed_name(reader, &name, each, arg);
        }
    }
    if (!tar_reader_is_broken(reader))
        end_listed_name(reader, &name, each, arg);
    buf_free(&name);
}

struct lost_report {
    const char *file, *only;
};

static void report_lost(void *arg, const char *path)
{
    const struct lost_report *lost = arg;
    char *name = base_string(slice_str(path)), *version = strstr(name, "?versionId=");
    if (version != NULL)
        *version = '\0';
    if (path_is_within(name, lost->only))
        fprintf(stderr, "toystore: %s: lacks %s, which the store had lost\n",
                quote_name(lost->file), quote_name(path));
    free(name);
}

void tar_reader_report_lost(struct tar_reader *reader, const char *only)
{
    tar_reader_deletions(reader, report_lost, &(struct lost_report){reader->file, only});
}

void member_free(struct member *member)
{
    if (member == NULL)
        return;
    xattrs_free(member->xattrs, member->xattr_count);
    free(member->path);
    free(member->target);
    free(member);
}
