/* inode: what the kernel knows by number: a file, a directory, a link. Names lead to it; a regular
 * file that is open has one content, whoever has opened it and under whichever name.
 *
 * The number stands for the file (FILEID), not for a name: an inode goes along when its file is
 * renamed, and a second name for the same file leads to the same inode. A sibling after a split is
 * an inode of its own, and so are two small files that share a FILEID since a rename was cut short:
 * the first that needs a file record gets a new one (content/publish_record.c). */
#ifndef TOYSTORE_FS_INODES_INODE_H
#define TOYSTORE_FS_INODES_INODE_H

#include "content/content.h"
#include "entries/look.h"

#include <fcntl.h>

enum control {
    CONTROL_NONE,
    CONTROL_ROOT,
    CONTROL_REPORT,
    CONTROL_LOCATE,
    CONTROL_CONFLICTS,
    CONTROL_AT,
    CONTROL_MOMENT
};

/* Where the kernel has a directory: below this node, and under the key with this hash. */
struct told_at {
    uint64_t parent, key;
};

enum { WAYS = 3 };
/* Where programs went from it last (inodes/way.c). */
struct way {
    uint64_t next[WAYS]; /* the nodes that were looked up in it, the last one first; 0: none */
    bool differs;        /* other names were looked for, too */
    uint64_t asked_ns;   /* when what follows was asked for last */
    uint64_t used_ns;    /* when somebody wanted to know something of it */
};

/* The last lookup that has found a file. */
struct found_by {
    uint32_t thread;
    uint64_t key; /* a hash */
    uint64_t at_ns;
};

/* A key that leads to an inode. */
struct name {
    struct list link;
    struct slice key; /* owned */
};

struct inode {
    struct fs *fs;
    uint64_t id;         /* the node by which the kernel knows it */
    pool_handle slot;    /* the same, but for nodes that last: those have their own (-o export) */
    uint32_t generation; /* with one that lasts */
    uint64_t noted;      /* a hash of the key at which its handle finds it; 0: none is known */
    uint64_t lookups;    /* the kernel's count */
    struct list known;   /* in fs->inodes->known */
    unsigned busy;       /* requests, handles and the content that hold it */
    uint64_t number; /* that was told while it was another file, or tells it from one; 0: its own */
    bool is_second;  /* a name that a rename has left has the same FILEID, and this has another
                        number */
    struct list names;     /* the first is the one that it is looked up by */
    struct slice prefix;   /* owned: a directory's, where its entries stand; NULL: below its key */
    uint64_t named_ns;     /* when a name began to lead to it */
    uint64_t put_ns;       /* when this mount heard that its own last version stands */
    unsigned moving;       /* renames under way here */
    unsigned links_before; /* the last unlink here of one of several names, */
    uint64_t unlinked_ns;  /* and when that was answered; UINT64_MAX: it is under way */
    bool gone;             /* none of them leads to it any more; or it has none yet */
    bool removed;          /* a directory, or an open file: it was looked for, and is nowhere */
    struct seen seen;
    struct list valued;      /* in fs->inodes->valued, when seen.value is kept */
    struct content *content; /* open or with unpublished changes; else NULL */
    uint64_t told;           /* the version whose attributes the kernel was told; 0: none */
    struct told_at told_at;  /* a directory, for good (inodes/told.c) */
    struct way way;
    struct found_by found_by;
    bool watched;         /* an inotify or fanotify watch is, or was, on it (news/watched.c) */
    bool shown;           /* there, to who looked last */
    uint64_t pages;       /* the version that the kernel's pages are of; 0: unknown */
    unsigned paged_opens; /* handles that read and write through them */
    unsigned dropping;    /* the kernel is being told so often that its pages do not hold */
    struct twins *twins;  /* of these pages; NULL: none are kept */
    int64_t times_set_ns; /* a directory's: what happened in it before does not count */
    enum control control;
    uint64_t moment_us;    /* CONTROL_MOMENT: which one */
    bool moment_entered;   /* CONTROL_MOMENT: see fs_moment_enter() */
    struct locked *locked; /* locks/locks.h; NULL: nobody has locked it lately */
    bool has_mutexes;      /* it is a lock file of LMDB: processes share its memory */
    bool lock_foreseen;    /* its record of locks was as known here, when it was read last */
    uint8_t brief_takes;   /* other mounts lock it, too: so often it is given back at once */
};

/* A thread whose open has just failed with ESTALE: the kernel looks the name up once more, and then
 * gives up. */
enum { RETRIES = 16 };
struct open_retry {
    uint32_t thread;
    uint64_t until_ns;
    uint64_t node; /* what that lookup has found; 0: nothing so far */
};

/* What the kernel knows of a file system. */
struct inodes {
    struct pool all, handles;
    struct map by_key;    /* names that lead to inodes */
    struct map by_prefix; /* directories */
    struct map by_place;  /* directories, by where the kernel has them (told.c) */
    struct map by_file;   /* inodes of files, by FILEID */
    struct map by_node;   /* those whose node lasts */
    struct map touched;   /* directories whose times are to be put, by key (touched.c) */
    struct map parents;   /* directories that are being looked at, by key (revive.c) */
    struct list unsynced; /* names that were put lately, oldest first (unsynced.c) */
    size_t unsynced_count;
    struct list second_looks; /* at directories that were removed (second_look.c) */
    struct list known; /* inodes that the kernel knows, those that it asked for last at the end */
    size_t known_count;
    size_t freed;        /* inodes, since their memory was given back (known.c) */
    uint64_t trim_timer; /* 0: it is not to be given back soon */
    struct list valued;  /* inodes that keep a value */
    size_t valued_bytes;
    struct open_retry retries[RETRIES]; /* by the number of the thread (requests/open.c) */
};

/* ---- inodes/table.c ---- */
void inodes_new(struct fs *fs); /* and the root */
void inodes_free(struct fs *fs);

/* ---- inodes/inode.c ---- */
struct inode *inode_get(struct fs *fs, uint64_t id); /* NULL: stale */
struct inode *inode_at(struct fs *fs, struct slice key);
struct inode *inode_of_file(struct fs *fs, const struct toystore_op *file); /* NULL: not known */
/* Whose name the key is, or was, when a lookup has found something else there since; NULL: nobody
 * knows it here. */
struct inode *inode_named(struct fs *fs, struct slice key, const struct seen *seen);
struct inode *inode_new(struct fs *fs);    /* held once; no name leads to it yet */
void inode_take_node(struct inode *inode); /* one that lasts, before the kernel knows it */
void inode_hold(struct inode *inode);
void inode_release(struct inode *inode);
/* The key that it is looked up by; empty: the root, or it has none. */
struct slice inode_key(const struct inode *inode);
/* The key below which the entries of a directory stand. */
struct slice inode_prefix(const struct inode *inode);
/* The directory whose entries stand there; NULL: none that is known. */
struct inode *directory_at(struct fs *fs, struct slice prefix);
/* A name is about to be made in it: of several nodes of a directory, directory_at() has this one,
 * which the kernel will not forget meanwhile. */
void directory_used(struct inode *inode);
/* From now on `key` leads to it, and to no other. */
void inode_name(struct inode *inode, struct slice key);
/* `key` does not lead to it any more. */
void inode_unname(struct inode *inode, struct slice key);
/* It is this file from now on. Its number stays: programs compare it with that of the name. */
void inode_is_file(struct inode *inode, const struct toystore_op *file);

/* Copies. What is brief, and of the version that is known, says that this holds still. */
void inode_saw(struct inode *inode, const struct seen *seen);
/* The same of an answer of the store, unless the inode may know something newer. */
void inode_heard(struct inode *inode, const struct seen *seen);
/* The same of a version that this mount has just put. */
void inode_put(struct inode *inode, const struct seen *seen);
bool inode_fresh(const struct inode *inode); /* what was seen holds still */
void inode_expire(struct inode *inode);      /* it does not any more */
/* Nobody reaches it by a name. A directory without one may have been renamed by another mount: that
 * is known when it was looked for. */
static inline bool inode_nowhere(const struct inode *inode)
{
    return inode->gone && (inode->removed || inode->seen.kind != TOYSTORE_DIRECTORY);
}
/* Is it this file, whichever version of it? */
bool inode_is(const struct inode *inode, const struct seen *seen);
/* The inode for what was seen under `key`, held once. `parent`: the node below which the kernel is
 * told of it; 0: it is not. */
struct inode *inode_for(struct fs *fs, uint64_t parent, struct slice key, const struct seen *seen);
/* Its content, held once; made, and not loaded yet, when there is none. */
struct content *inode_content(struct inode *inode);

/* ---- inodes/moving.c ---- */
/* A rename has begun. Nothing is held where `ret` holds something, nor of a directory (`inode` may
 * be NULL). */
void inode_hold_name(struct inode **ret, struct inode *inode);
void inode_let_name(struct inode **held);
/* Is it held so? Then `again` is called in a moment. `inode` may be NULL. */
bool inode_wait_moved(const struct inode *inode, void (*again)(void *arg), void *arg);

/* ---- inodes/opened.c ---- */
/* It is open, or has changes, so that what is here is newer than what others see. */
bool inode_ahead(const struct inode *inode);
/* An open file shows the newest version, which was just seen. Where that does not merely go on
 * where this one ends, nobody must be in the middle of reading this one; the kernel has read ahead
 * of who is. `done` may come from inside; an error changes nothing. */
void inode_follow(struct inode *inode, const struct seen *seen, void (*done)(void *arg, int error),
                  void *arg);
void inode_published(struct inode *inode);                 /* what is here is what others see */
void inode_changed(struct inode *inode, int64_t ctime_ns); /* its names were */

/* ---- inodes/shown.c ---- */
uint64_t inode_stored(const struct inode *inode); /* bytes of it that the store holds */
void inode_stat(const struct inode *inode, struct stat *attr);
/* The same for the kernel, which may keep them for a moment. */
void inode_tell(struct inode *inode, struct stat *attr);
/* The same for a request that came at that time. */
void inode_tell_since(struct inode *inode, uint64_t asked_ns, struct stat *attr);
void answer_entry(struct inode *inode, fs_done_fn *done, void *arg); /* counts a lookup */
/* Has the kernel ask again, if it was told of another version than the one that is here now. */
void inode_untell(struct inode *inode);
/* Its pages of a range (size 0: to the end) do not hold; `done` (may be NULL) when it has forgotten
 * them, maybe from inside. */
void inode_drop_pages(struct inode *inode, uint64_t offset, uint64_t size, void (*done)(void *arg),
                      void *arg);
/* `done` when the kernel has forgotten all that it was told to, maybe from inside. */
void inode_wait_dropped(struct inode *inode, void (*done)(void *arg), void *arg);

/* ---- inodes/twins.c: of a page that is written back, only what was changed counts ---- */
/* From now on, until the file is closed. True: it was not so before, and the kernel is told to drop
 * the pages that it has. */
bool twins_begin(struct inode *inode);
void twins_end(struct inode *inode);
/* The kernel's pages hold these bytes now. */
void twins_read(struct inode *inode, uint64_t offset, const struct iovec *iov, size_t count);
void twins_written(struct inode *inode, uint64_t offset, struct slice bytes);
void twins_zeroed(struct inode *inode, uint64_t first, uint64_t end);
/* As content_write. */
void twins_write_back(struct inode *inode, uint64_t offset, struct slice bytes);

/* ---- inodes/refresh.c ---- */
/* Looks at it under a name that leads to it: another mount may have renamed it, or removed one of
 * several. -ENOENT: it has none any more; -ESTALE: something else stands there. A directory is
 * `removed` then; -EBUSY: others rename it faster than it can be found. */
void inode_look(struct inode *inode, look_done_fn *done, void *arg);
/* The same for who wants attributes (glance()). */
void inode_glance(struct inode *inode, unsigned deadline_ms, look_done_fn *done, void *arg);
/* It is open, and has lost the names that are known here: it may have others. */
bool inode_is_sought(const struct inode *inode);

/* ---- inodes/way.c ---- */
/* Somebody has looked for a name in the directory; `found` may be NULL. */
void way_taken(struct inode *directory, const struct inode *found);
/* Somebody asks for the inode: what he will ask for next is asked for now, if the node has
 * forgotten it since. */
void way_ahead(struct inode *inode);

/* ---- inodes/told.c: directories, by where the kernel has them ---- */
/* The one that it was told of there last; NULL: none. */
struct inode *directory_told_at(struct fs *fs, uint64_t parent, struct slice key);
/* It is there from now on: nobody knew it, or the kernel has renamed it. */
void directory_tell_at(struct inode *inode, uint64_t parent, struct slice key);
void directory_untell(struct inode *inode); /* the kernel has forgotten it */
/* Somebody has looked there, and was told of this one; NULL: of no directory. */
void directory_looked(struct fs *fs, uint64_t parent, struct slice key, const struct inode *found);
/* The node that the kernel takes for the directory there; 0: it has none. */
uint64_t directory_shown_at(struct fs *fs, uint64_t parent, struct slice key);
/* What is about to be removed or replaced is not what the kernel takes for it, and would end. */
bool directory_mistaken(struct fs *fs, uint64_t node, const struct seen *seen);

/* ---- inodes/known.c ---- */
/* The kernel is told of it, under a name. Its node may be another one since, if that was unknown.
 */
void inode_told(struct inode *inode);
/* Asks the kernel to drop the dentries of a file, some time soon. */
void inode_forget_names(const struct inode *inode);
void inode_forget_name(const struct inode *inode, struct slice key); /* only that one */
void inode_forgotten(struct inode *inode);                           /* it is about to be freed */
/* Where the kernel drops such a name it unmounts what is mounted there, or below. */
bool name_mounted(const struct fs *fs, struct slice name);

/* ---- requests/change.c ---- */
/* Takes over what the changes refer to. `by_handle`: through an open file, whose close tells of
 * failures. `thread` makes the change; 0: unknown. -EPERM, -EROFS: it cannot be changed. */
void inode_change(struct inode *inode, const struct change *changes, size_t count, bool by_handle,
                  uint32_t thread, void (*done)(void *arg, int error), void *arg);

/* ---- inodes/touched.c: the times of directories, which follow what happens in them ---- */
/* An entry of the directory was made, or has gone, at that time; so far the directory says that it
 * was changed at `known_ns` (0: not known). */
void touch_directory(struct fs *fs, struct slice directory, int64_t at_ns, int64_t known_ns);
/* When it was changed, if the store says `known_ns`: maybe here since. */
int64_t directory_time(struct fs *fs, struct slice directory, int64_t known_ns);
/* Somebody sets its times: what was to be put of them is forgotten. `done` when none of that is on
 * its way any more, maybe from inside. */
void untouch_directory(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                       void *arg);
/* It is about to be removed, which a put of its times would spoil: the next one waits anew, and
 * `done` comes when none is under way. touch_now(): it stays after all. */
void touch_put_off(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                   void *arg);
void touch_now(struct fs *fs, struct slice directory);
/* Puts the directory's times now, durably, if they wait. `done` when none is on its way any more,
 * maybe from inside. */
void touch_sync(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                void *arg);
void touches_flush(struct fs *fs); /* puts the times that wait now */
void touches_free(struct fs *fs);

/* ---- inodes/parent.c: what a directory must know of its entries ---- */
/* An entry of `key`'s parent has changed, at that time. */
void parent_changed(struct fs *fs, struct slice key, int64_t at_ns);
void parents_free(struct fs *fs);
/* What something new begins with in the directory; the caller owns the extended attributes (NULL:
 * none). */
struct toystore_attributes fresh_attributes(struct inode *parent, mode_t mode,
                                            struct fs_caller caller, struct blob **ret_xattrs);

/* ---- inodes/unsynced.c: names that were put here lately, for an fsync of their directory ---- */
struct firm;
void unsynced_note(struct fs *fs, struct slice key);
void unsynced_add(struct fs *fs, struct slice directory, struct firm *firm);
/* Those that were put before `asked_ns` are durable. */
void unsynced_synced(struct fs *fs, struct slice directory, uint64_t asked_ns);
void unsynced_free(struct fs *fs);

/* ---- inodes/second_look.c ---- */
void second_look(struct fs *fs, struct slice directory); /* later, at one that was removed */
void second_looks_free(struct fs *fs);

/* ---- handles ---- */
struct dir;

struct handle {
    uint64_t id;
    struct inode *inode; /* held */
    struct content *content;
    int flags;
    bool redirection; /* a FLUSH before the first WRITE: a shell's > */
    bool written, flushed, made, truncates, direct;
    bool reading;           /* it has begun to, and has not come to the end */
    bool lock_lost;         /* others may have locked the file since */
    uint32_t pid;           /* who has opened it, */
    uint32_t process;       /* and of which process that was; 0: unknown */
    bool traced;            /* the process was asked for */
    uint64_t truncated;     /* which of its content's changes its truncation was */
    uint64_t failures_told; /* of its content's, up to here */
    int owed; /* a write was told what had become of earlier ones: fsync and close say it, too */
    uint64_t read_next; /* where a sequential reader goes on */
    char *text;         /* control files: what they say */
    struct dir *dir;
};

/* ---- inodes/handle.c ---- */
struct handle *handle_new(struct inode *inode, int flags);   /* NULL: too many */
struct handle *handle_get(const struct fs *fs, uint64_t id); /* NULL: closed */
void handle_free(struct fs *fs, struct handle *handle);
static inline bool handle_writable(const struct handle *handle)
{
    return (handle->flags & O_ACCMODE) != O_RDONLY;
}
/* What was asked of the handle ends so: with `error`, or with what failed behind its back and was
 * not told to it yet. Who has written nothing hears only at an fsync, which speaks of the whole
 * file. `handle` may be NULL. */
int handle_ends(const struct handle *handle, int error, bool whole);
/* The same before anything is done. A chunk that could not be stored takes what was not published
 * with it. */
int handle_failure(const struct handle *handle);
/* A write or an fsync says this, so the program knows of all that failed until now. A FLUSH does
 * not count: a child process that begins or ends closes its copies of the program's files, and
 * nobody looks at what that says. Returns `error`. */
int handle_told(struct handle *handle, int error);
bool handle_closes(const struct handle *handle); /* does its FLUSH or RELEASE publish? */

/* ---- revive.c ---- */
/* A name was made: is its parent there? `done` (may be NULL) when it is, or cannot be looked for;
 * maybe from inside. */
void parent_check(struct fs *fs, struct slice key, void (*done)(void *arg), void *arg);

#endif
