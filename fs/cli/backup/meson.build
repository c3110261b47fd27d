# toystore backup, restore and undelete.
backup_sources = files(
  '../acl_text.c',
  '../archived.c',
  '../backup.c',
  '../restore.c',
  '../stamps.c',
  '../tree.c',
  '../undelete.c',
  '../walk.c',
)
