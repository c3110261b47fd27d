/* Reads and changes the storage classes (classes/storage_class_list.h), which are in one record of
 * the cluster's settings. */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_STORAGE_CLASSES_H
#define TOYSTORE_FS_CLIENT_SETTINGS_STORAGE_CLASSES_H

#include "client/client.h"
#include "fs/core/classes/storage_class_list.h"

struct stored_classes {
    enum toystore_status status;
    struct toystore_op version; /* version of the record of classes; unset if there is none */
    struct blob *value;
    struct class_list list; /* the decoded storage classes; borrows from `value` */
};

/* Reads all storage classes. Returns false after printing the cause and setting
 * client->exit_status. The caller frees *ret whatever the result. */
bool stored_classes_read(struct store_client *client, struct stored_classes *ret);
/* Like stored_classes_read(), for the list of classes that is stored at `key`. */
bool stored_classes_read_from(struct store_client *client, const char *key,
                              struct stored_classes *ret);
void stored_classes_free(struct stored_classes *stored);
/* Returns false, after printing the cause, unless all members support classes. */
bool cluster_has_classes(struct store_client *client);
/* Sets a directory's storage class from `settings`, which has one value per enum class_setting,
 * skipping those that are CLASS_INHERITED. NULL removes the class. Returns an exit status. */
int class_change(struct store_client *client, const char *path, const uint8_t *settings);
/* Stores the storage class of the directory that `wanted` identifies, whatever its path is now. The
 * caller applies the class's snapshot setting to the directories themselves. Returns an exit
 * status. */
int class_set(struct store_client *client, const struct class_item *wanted);
/* Prints that the directory has no class of its own, and returns EXIT_NO. */
int class_complain_of_none(const char *path);

#endif
