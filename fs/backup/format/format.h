/* What a backup adds to the pax format.
 *
 * The label (archive_label.h) is the comment of a global header before the first member. Some
 * readers reject a header that no member follows, so in an archive without members it comes right
 * after the end marker. The quota and class of a directory are a comment in its own extended
 * header, and so is the origin of a large file (etag_comment.h).
 *
 * The checksum (checksum.h) of an archive with members is the comment of a global header right
 * after the end marker, where other readers have stopped. The label says that it must be there.
 * An archive without members has only the hash that each label has of its other keys.
 *
 * Zeros look like an end marker, and can hide the label. So an archive that begins with a global
 * header of ours must have a label in it, and one that begins with an end marker must have either
 * a label or nothing behind it.
 *
 * Two members are regular files that hold a deletion list: NUL-terminated paths, the entries of a
 * directory before the directory.
 *
 * BACKUP_LOST is a list of the same form. It names what the archive lacks because of an
 * acknowledged loss, and changes nothing in a restore. Release 0.3.0 stops at it. While the cluster
 * can return to that release, the list therefore has the one name that it skips: BACKUP_NOTICE.
 *
 * The members below BACKUP_BUCKETS hold the settings and versions of S3 buckets (bucket_member.h).
 * Releases before 0.3.0 would restore them as files, and report success. BACKUP_NOTICE therefore
 * comes before them. Its comment is a directory's settings that cannot be decoded, so those
 * releases print its name and fail. Later ones skip it.
 *
 * A real file below a directory ".toystore" is archived with "./" in front of its name. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_FORMAT_H
#define TOYSTORE_FS_BACKUP_FORMAT_FORMAT_H

#define BACKUP_RESERVED ".toystore"
/* Lists the paths that were deleted since the previous backup. Only valid as the first member. */
#define BACKUP_GONE BACKUP_RESERVED "/gone"
/* Lists paths, earlier in the archive or the chain, that were renamed during this backup. This
 * member may be anywhere. */
#define BACKUP_MOVED BACKUP_RESERVED "/moved"
/* The last member, which lists lost paths, lost versions as "BUCKET/KEY?versionId=ID", lost lists
 * of versions as "BUCKET/KEY?versions", and lost settings as "BUCKET/?settings". */
#define BACKUP_LOST    BACKUP_RESERVED "/lost"
#define BACKUP_BUCKETS BACKUP_RESERVED "/buckets/"
#define BACKUP_NOTICE  BACKUP_BUCKETS "restore-with-toystore-0.3.0-or-later"

#endif
