# Works off the tube "work" with ruby-beaneater, and tells migrate.py of each step. usage: ruby worker.rb PORT
require 'beaneater'
$stdout.sync = true

def now
  Process.clock_gettime(Process::CLOCK_MONOTONIC, :nanosecond)
end

loop do
  queue = Beaneater.new("127.0.0.1:#{ARGV.fetch(0)}")
  queue.tubes.watch!('work')
  loop do
    asked = now
    job = queue.tubes.reserve
    print "got #{job.body} #{asked} #{now}\n"
    sleep 0.005 # the work
    job.delete
    print "done #{job.body} #{asked} #{now}\n"
  end
rescue StandardError
  queue&.close
  sleep 0.02
end
