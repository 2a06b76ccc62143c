# Load for any server of beanstalkd's protocol, and the figures: 'coolbeans bench'.
cb_library(ctl_bench
  SOURCES bench.c bench_beanstalk.c bench_cpu.c bench_figures.c bench_hist.c bench_load.c bench_loop.c bench_options.c
          bench_pace.c bench_picture.c bench_plan.c bench_reader.c bench_report.c bench_series.c bench_socket.c bench_speech.c
  LINK ctl_cli cb_sys cb_base)
