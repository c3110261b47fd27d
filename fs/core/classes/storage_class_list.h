/* The list of storage classes, which is the value of CLASS_LIST_KEY. A class says how new chunks
 * below a directory are stored. Each of its settings that is 0 is inherited from the classes
 * above. CLASS_SNAPSHOTS only records what the directories themselves say
 * (inodes/snapshot_exclusion.h).
 *
 * The encoding is a MessagePack array of [FILEID, prefix, path, [setting...]]. */
#ifndef TOYSTORE_FS_CORE_CLASSES_STORAGE_CLASS_LIST_H
#define TOYSTORE_FS_CORE_CLASSES_STORAGE_CLASS_LIST_H

#include "base/buf.h"
#include "wire/types.h"

#define CLASS_LIST_KEY ".toystore/config/classes"

enum { CLASSES_MAX = 1000, CLASS_INHERITED = 0 };

enum class_setting { CLASS_LAYOUT, CLASS_COMPRESSION, CLASS_SNAPSHOTS, CLASS_SETTINGS };
enum { CLASS_COPIES = 1, CLASS_CODED = 2 };
enum { CLASS_ON = 1, CLASS_OFF = 2 };

/* For each setting, its name and the words of its values. */
extern const char *const class_words[CLASS_SETTINGS][3];
/* Parses `word` as a value of a storage class setting. Returns CLASS_INHERITED if `word` is NULL or
 * invalid. */
uint8_t class_value_of(enum class_setting setting, const char *word);

struct class_item {
    struct op_id file;   /* the directory's FILEID */
    struct slice prefix; /* key prefix of the directory's entries */
    struct slice path;   /* the directory's path when its storage class was set; only for display */
    uint8_t settings[CLASS_SETTINGS];
};

struct class_list {
    /* array of classes, owned by the list; the slices in them are borrowed */
    struct class_item *items;
    size_t count;
};

/* Decodes the stored list of storage classes. Returns false, and an empty list, if `bytes` is
 * malformed or has a setting that this version does not know. The items borrow from `bytes`. */
bool class_list_decode(struct slice bytes, struct class_list *ret);
void class_list_encode(struct buf *out, const struct class_list *list);
void class_list_free(struct class_list *list);

#endif
