foreach name : ['forget', 'forget_open', 'forget_slow', 'full_disk', 'gaps', 'instant', 'settings', 'short_disk',
                'snapshots_off', 'undelete_missing', 'undelete_outage', 'undelete_races', 'undelete_settings']
  test('history_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 400,
       env: {'BUILD': meson.project_build_root(), 'SHORT_MINUTES': short_minutes.full_path()}, depends: short_minutes)
endforeach

foreach name, timeout : {'history': 300, 'history_story': 900}
  test(name, bash, suite: 'system', timeout: timeout, args: [files(name + '.sh')], priority: 1,
       env: {'SHORT_MINUTES': short_minutes.full_path(), 'BUILD': meson.project_build_root()}, depends: short_minutes)
endforeach
