# Versioning and object lock.
s3_text_sources += files('lock_text.c')
s3_sources += files('configuration.c', 'delete.c', 'directory_lock.c', 'inspect.c', 'list.c',
                    'lock.c', 'store.c', 'turns.c')
