# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/quotas/quota_list.c',
  'core/quotas/quota_reports.c',
  'core/quotas/quotas.c',
  'core/quotas/rename_across_quotas.c',
]
