# toystore backup, restore and undelete.
backup_sources = files(
  'acl_text.c',
  'tar_xattr.c',
  'backup.c',
  'restore.c',
  'index.c',
  'tree.c',
  'undelete.c',
  'walk.c',
)
