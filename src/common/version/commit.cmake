# Writes HEADER with the commit of the tree SOURCE, unless the header is up to date. It runs in every build.
# The commit comes from $CB_COMMIT, else from `git archive`, else from git. A tree without git builds too.
set(commit "$ENV{CB_COMMIT}")
set(archived "$Format:%H$") # .gitattributes makes `git archive` fill this in
set(in_source WORKING_DIRECTORY ${SOURCE} ERROR_QUIET OUTPUT_STRIP_TRAILING_WHITESPACE)

if(commit STREQUAL "" AND archived MATCHES "^[0-9a-f]+$")
  string(SUBSTRING ${archived} 0 7 commit)
elseif(commit STREQUAL "")
  # The sources may have been unpacked inside the repository of another project.
  execute_process(COMMAND git cat-file -e HEAD:proto/queue.proto RESULT_VARIABLE status ${in_source})
  if(status EQUAL 0)
    execute_process(COMMAND git rev-parse --short=7 HEAD OUTPUT_VARIABLE commit ${in_source})
    execute_process(COMMAND git --no-optional-locks status --porcelain --untracked-files=no
      OUTPUT_VARIABLE changes ${in_source})
    if(NOT changes STREQUAL "")
      string(APPEND commit -dirty)
    endif()
  endif()
endif()

if(commit STREQUAL "")
  set(commit unknown)
elseif(NOT commit MATCHES "^[0-9A-Za-z._+-]+$")
  message(FATAL_ERROR "CB_COMMIT is \"${commit}\", but may only have letters, digits and \"._+-\"")
endif()
file(CONFIGURE OUTPUT ${HEADER} CONTENT "#define CB_COMMIT \"${commit}\"\n")
