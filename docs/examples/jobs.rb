# A producer and a worker with beaneater: see ../applications/workers.md.
# usage: ruby jobs.rb put RECIPIENT,... [DELAY] | work
# Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
require 'beaneater'

# The work, which must be safe to repeat.
def send_email(recipient)
  raise 'the mail server refused it' if recipient == 'fail'

  puts "sending #{recipient}"
end

$stdout.sync = true
tubes = Beaneater.new(ENV.fetch('QUEUE', '127.0.0.1:11300')).tubes
emails = tubes['emails']

if ARGV[0] == 'put'
  puts "put #{emails.put(ARGV[1], pri: 100, delay: ARGV[2].to_i, ttr: 60)[:id]}"
  exit
end

stopping = false
trap('TERM') { stopping = true }

until stopping
  begin
    job = emails.reserve(2) # so that an idle worker notices SIGTERM
  rescue Beaneater::TimedOutError
    next
  end
  begin
    job.body.split(',').each do |recipient|
      send_email(recipient)
      job.touch # restarts the TTR
    end
  rescue StandardError => e
    puts "job #{job.id} failed: #{e.message}"
    tubes['coolbeans.errors'].put("error #{job.id} #{e.message}") # each put selects its own tube
    job.release(delay: 0) # keeps the priority; the tube's policy delays and limits the retries
    next
  end
  job.delete
end
