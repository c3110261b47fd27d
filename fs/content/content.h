/* content: the bytes and attributes of a regular file that is open here, or has changes that are
 * not published yet: the version that is published, a log of local changes on top of it, and what
 * both make together. There is one for a file, whoever has opened it, and under whichever name.
 *
 * It knows the name that its version is put under, and nothing of who looks at it: what happens to
 * it is told to its inode (enum content_event). */
#ifndef TOYSTORE_FS_CONTENT_CONTENT_H
#define TOYSTORE_FS_CONTENT_CONTENT_H

#include "chunks/file_record.h"
#include "chunks/segments.h"
#include "chunks/uses.h"
#include "content/log.h"

/* A version of a file as the store has it. */
struct published {
    uint64_t at_ns;          /* when it was the newest; see chunks/reclaim.c */
    bool born;               /* there is one */
    bool reference;          /* of which the content is in a file record */
    bool name_pending;       /* but the name does not say so yet: until a publication's end */
    struct toystore_op file; /* the FILEID that its name shows */
    struct toystore_op name_op, record_op;
    struct toystore_op made_from; /* see chunks/file_record.h */
    struct blob *extra, *equal;   /* of the name, as in struct seen */
    struct blob **names;          /* of the file record */
    size_t name_count;
    size_t sure_count; /* as in struct file_record */
    struct image image;
    struct named named; /* chunks of the file record, once somebody wants to know */
};

/* All of a file system. */
struct contents {
    struct list all;
    uint64_t loss_told_ns; /* when the log has said that a file could not be published */
    size_t losses_untold;  /* since then */
};

/* The threads whose changes are in the log. A process that releases a lock publishes the files that
 * its threads have changed (locks/sight.c). */
enum { CHANGERS_MAX = 8 };
struct changers {
    uint32_t threads[CHANGERS_MAX];
    size_t count;
    bool
        anybody; /* a thread is unknown, or there are too many: every process counts as a changer */
};

struct content {
    struct fs *fs;
    struct list link;    /* in fs->contents->all */
    struct inode *inode; /* whose it is */
    unsigned refs;
    struct slice key;        /* owned: the name that it is put under; empty: it has none */
    struct toystore_op file; /* FILEID; another one than the base's when that was not its alone */
    bool loaded, loading;
    struct list load_waiters;
    uint64_t known_ns; /* what was asked for before then shows nothing newer than what is here; */
    uint64_t put_ns;   /* and before then it may show what a put from here has replaced */
    struct published base;
    struct image view; /* with the log on top */
    struct changes log;
    size_t frozen;                    /* first entries of the log: in the publication under way */
    bool included;                    /* the base has these already, */
    bool recorded;                    /* being built upon a record that the publication has put, */
    struct toystore_op recorded_from; /* which was made from this version of the name */
    uint64_t logged, published;       /* changes so far; those that do not wait for a publication */
    uint64_t lost_from, lost;         /* those behind the one, up to the other, were lost last */
    bool awaited;                     /* what is changed now is; see content/log.h */
    struct segment *tail;             /* with room at its end, in memory */
    uint64_t tail_end;                /* where in the file its last piece ends */
    unsigned tail_pieces;             /* that do not go on where the one before ended */
    bool tail_frozen;                 /* a part of it is in the publication under way */
    bool mixed;          /* behind what is frozen the log has more than writes at places */
    size_t packed_bytes; /* of full segments that wait to be packed (content/pack.h) */
    struct outbox *outbox;
    bool fresh;     /* made by this very content, never synced */
    bool given_up;  /* its creation failed and that was said; nothing new since */
    bool unlinked;  /* no name leads to it: what is written stays here */
    bool as_record; /* its next version is in a file record, however small */
    bool moving;    /* it is being renamed here */
    struct toystore_op
        orphan;   /* a record that was put here for a small file, whose name did not follow */
    bool unsure;  /* another mount may move it, and does not know that it is open */
    bool astray;  /* unlinked, but perhaps only moved: it takes no changes, which would be lost */
    bool removed; /* at one of its names, and here */
    uint64_t doomed_ns; /* when the last one that is known went so, of a file in a record; or 0 */
    bool exclusive;     /* its first version is put over nothing, or not at all */
    struct toystore_op only_over; /* the version that it replaces, or it is not put; or none */
    bool one_version;             /* it is being given a record: with a majority or not at all */
    bool never_sloppy;            /* somebody has locked it: it has one version, or no new one */
    bool lock_lost; /* others may have locked it since: the log is not to be published */
    bool unlocking; /* others may lock it next: its log is published now, or lost */
    struct toystore_op locked_by; /* its puts are of this session alone, which has locked it */
    struct changers changers;
    bool held;          /* published when it is flushed, and never before */
    uint64_t had_bytes; /* the most that it stored before it was cut short here */
    bool replacing;     /* the log begins with a truncation of what is not empty */
    bool publishing;
    unsigned syncing; /* who wait until it is durable: so is what is put meanwhile */
    int64_t made_ns;  /* when it was made here */
    unsigned writers; /* handles that may change it */
    uint64_t timer, timer_ns;
    unsigned readers;  /* handles that have begun to read it, and have not reached its end */
    uint64_t read_ns;  /* when one of them has read last */
    uint64_t failures; /* publications that failed, and what was not published with them is lost */
    int failure;       /* the last one's error: each handle is told once */
    struct list waiters; /* of publications */
};

/* Of a file that is there; to be loaded. Takes the inode's hold until CONTENT_CLOSED. */
struct content *content_new(struct fs *fs, struct inode *inode, struct slice key,
                            const struct toystore_op *file);
/* Of nothing that is published yet; takes over `xattrs`. */
struct content *content_unborn(struct fs *fs, struct inode *inode, struct slice key,
                               const struct toystore_attributes *attributes, struct blob *xattrs);
struct content *content_ref(struct content *content);
void content_unref(struct content *content);

/* ---- content/load.c ---- */
/* Reads what the version consists of; what was there before stays until all of that is known.
 * `done` may come from inside. */
void content_load(struct content *content, const struct seen *seen,
                  void (*done)(void *arg, int error), void *arg);
/* The same unless what is here is at least as new: a look that was under way while another version
 * was loaded or published may show an older one. `follows`: only if that version goes on where this
 * one ends; else nothing changes. -ESTALE: the file is gone meanwhile. */
void content_renew(struct content *content, const struct seen *seen, bool follows,
                   void (*done)(void *arg, int error), void *arg);
/* Another version of its file record. */
void content_load_record(struct content *content, const struct toystore_version *version,
                         void (*done)(void *arg, int error), void *arg);
/* For the end of the load under way. */
void content_wait_loaded(struct content *content, void (*done)(void *arg, int error), void *arg);

/* ---- content/content.c ---- */
bool content_nameless(const struct content *content); /* the view is all there is of it */
bool content_dirty(const struct content *content);    /* it has something to publish */
/* Its record is about to be deleted, unless another mount is linking it: a moment will tell. */
bool content_doomed(const struct content *content);
/* Has this mount made a file in the directory that nobody else knows yet? */
bool content_made_in(const struct fs *fs, struct slice prefix);
/* The version that is published, as readers are told of it. */
static inline const struct toystore_op *content_op(const struct content *content)
{
    return content->base.reference ? &content->base.record_op : &content->base.name_op;
}
bool content_matches(const struct content *content, const struct seen *seen);
uint64_t content_version(const struct content *content); /* a hash of what is published */
bool content_small(const struct content *content);       /* one record would hold it */

/* Records that `thread` (0: unknown) is about to add to the log. */
void content_note_changer(struct content *content, uint32_t thread);
/* Adds to the log and to the view. A `time_ns` of 0 means now. */
void content_change(struct content *content, struct change change);
void content_write(struct content *content, uint64_t offset, struct slice data, bool append);
/* Somebody has written to it, truncated it or given it away: what it was trusted with goes. */
void content_lose_privileges(struct content *content, bool set_id);
void content_truncate(struct content *content, uint64_t size);
/* Makes a hole; nothing in it: the file's times change at least. */
void content_punch(struct content *content, uint64_t offset, uint64_t size);
/* Takes the view anew: the base, and the log over it. */
void content_rebase(struct content *content);
/* Forgets the first changes of the log. */
void content_drop_log(struct content *content, size_t count);

/* What could not be stored or published is tried again, as long as somebody has the file open to
 * write. False: it is lost. */
bool content_keeps(const struct content *content);
/* Before a lock is given back: what was written under it does not come after what others write
 * under theirs. */
void content_unlock(struct content *content);
/* Forgets what is not published. */
void content_drop_all(struct content *content);
/* The same, and its writers are told of the error. */
void content_lose(struct content *content, int error);
/* The last attempt to store something has failed, and there will be no other: that is lost now.
 * Returns the error; 0: there is none, or it is tried again. */
int content_lose_failed(struct content *content);

/* It is put under this name from now on, of which no version is known. */
void content_rename(struct content *content, struct slice key);
/* The published version stands at its new name as this one, which remembers `extra`. */
void content_stands(struct content *content, const struct toystore_op *op, struct blob *extra);
/* One without a name gets its first, or, when that could not be put, has none again. */
void content_name(struct content *content, struct slice key);
void content_unname(struct content *content);
void content_unlink(struct content *content);
void published_free(struct published *published);
void content_tell(struct content *content, enum content_event event);

/* ---- content/publish.c ---- */
/* Publishes the log as it stands now; `done` (may be NULL) when it is at its quorum, may come from
 * inside. */
void content_publish(struct content *content, void (*done)(void *arg, int error), void *arg);
/* The same; the file is in a file record then. */
void content_to_record(struct content *content, void (*done)(void *arg, int error), void *arg);
void content_publish_later(struct content *content, unsigned ms);
/* The file is open here, and was read before that: it may still show what was there then. */
bool content_shows(struct fs *fs, const struct toystore_op *file, uint64_t before_ns);

#endif
