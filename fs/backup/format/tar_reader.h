/* Reads the members of a tar archive from any writer, compressed or not. Names are bytes; no
 * character set is converted. Problems of the archive are printed here. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_TAR_READER_H
#define TOYSTORE_FS_BACKUP_FORMAT_TAR_READER_H

#include "base/buf.h"
#include "backup/format/archive_label.h"
#include "client/progress.h"
#include "vfs/vfs.h"

enum member_kind {
    MEMBER_FILE, /* a file, directory, symbolic link or special file; see attr.st_mode */
    MEMBER_HARD_LINK,
    MEMBER_DELETION_LIST, /* a list of paths that a restore must delete (format.h) */
    MEMBER_LOST_LIST,     /* a list of paths missing because of data loss (format.h) */
    MEMBER_BUCKET         /* settings or object versions of an S3 bucket (bucket_member.h) */
};

struct member {
    enum member_kind kind;
    char *path;   /* the member's clean path in the archive */
    char *target; /* a symbolic link's target verbatim, or a hard link's as a clean path */
    struct stat attr;
    bool has_atime;
    struct vfs_xattr *xattrs; /* extended attributes, including ACLs */
    size_t xattr_count;
    /* True if the archive's writer is known to record all extended attributes. */
    bool xattrs_are_complete;
    /* Open file in the store that supplies the data instead of an archive, or NULL; borrowed. */
    struct vfs_file *file;
    bool has_settings; /* true if the archive records the directory's quota and storage class */
    struct directory_settings settings;
    uint64_t origin; /* id from which a large file's S3 ETag derives (etag_comment.h); 0: none */
    uint64_t number; /* the member's position in the archive */
};

/* How a reader verifies the archive's checksum, if there is one. */
enum verification {
    VERIFY_NOTHING, /* ignore the checksum, and skip data that the caller does not read */
    VERIFY_WARN,
    VERIFY_REQUIRE /* a checksum mismatch is an error */
};

struct tar_reader;

/* Opens the archive `file` for reading; "-" is standard input. Prints the cause and returns NULL
 * if the file is not a readable archive.
 *
 * `progress` may be NULL. If it has a total, which must be tar_reader_size(), the reader counts
 * its position in the file there. Otherwise it counts the bytes that tar_reader_data() returns. */
struct tar_reader *tar_reader_open(const char *file, struct progress *progress,
                                   enum verification verification);
/* Makes the reader call `await` before each read of a pipe or device, which may block. */
void tar_reader_set_await(struct tar_reader *reader, void (*await)(void *arg, int fd), void *arg);
/* Returns the size of the archive's file, or 0 for a pipe. */
uint64_t tar_reader_size(const struct tar_reader *reader);
/* Reads and returns the next member, which the caller frees; NULL at the end, or if the archive is
 * broken. A member that is unusable, such as one with ".." in its name, is reported and skipped. */
struct member *tar_reader_next(struct tar_reader *reader);
/* Returns the archive's label (its place in a backup chain, and the root's settings), which is
 * known after the first tar_reader_next(). */
const struct label *tar_reader_label(const struct tar_reader *reader);
/* Reads only the label of `file`, and prints nothing. Returns false if the file is not a readable
 * archive, or could not be read a second time. */
bool tar_reader_peek(const char *file, struct label *ret);
/* Reads the next range of the current member's data, which is borrowed until the next call. Returns
 * false after the last range, or if the archive is broken. */
bool tar_reader_data(struct tar_reader *reader, uint64_t *ret_offset, struct slice *ret_data);
/* Reads the current member as a deletion list: calls `each` with every clean path. */
void tar_reader_deletions(struct tar_reader *reader, void (*each)(void *arg, const char *path),
                          void *arg);
/* Reads the current member as a list of lost files, and prints those that are within `only`. */
void tar_reader_report_lost(struct tar_reader *reader, const char *only);
/* Reads the remaining members, if the checksum needs them. */
void tar_reader_verify_rest(struct tar_reader *reader);
bool tar_reader_is_broken(const struct tar_reader *reader);
/* Returns true if the header of every member has been read, up to the end marker. */
bool tar_reader_saw_all(const struct tar_reader *reader);
/* Closes the archive and frees the reader. Returns true if no problem was reported while
 * reading. */
bool tar_reader_close(struct tar_reader *reader);

void member_free(struct member *member); /* `member` may be NULL */

static inline bool member_is_directory(const struct member *member)
{
    return member->kind == MEMBER_FILE && S_ISDIR(member->attr.st_mode);
}

#endif
