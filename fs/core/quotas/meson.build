# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/quotas/quotas.c',
  'core/quotas/tree_moves.c',
]
