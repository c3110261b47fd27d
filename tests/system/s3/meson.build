foreach area : ['bucket', 'object']
  if import('fs').exists(area / 'meson.build')
    subdir(area)
  endif
endforeach
