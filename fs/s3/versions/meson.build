# Versioning and object lock.
s3_text_sources += files('object_lock_parser.c')
s3_sources += files('configuration.c', 'delete.c', 'directory_object_lock.c', 'version_lookup.c', 'list.c',
                    'object_lock.c', 'version_write.c', 'key_change_queue.c')
