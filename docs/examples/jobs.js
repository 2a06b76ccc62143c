// A producer and a worker with jackd 4: see ../applications/workers.md.
// usage: node jobs.js put RECIPIENT,... [DELAY] | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
const { JackdClient } = require('jackd')

// The work, which must be safe to repeat.
async function sendEmail(recipient) {
    if (recipient === 'fail') {
        throw new Error('the mail server refused it')
    }
    console.log(`sending ${recipient}`)
}

function connectionClosed() {
    throw new Error('the connection has closed')
}

async function main(command, body, delay = 0) {
    const [host, port] = (process.env.QUEUE ?? '127.0.0.1:11300').split(':')
    // If the connection closes, a command of jackd waits forever, even after it reconnects. So exit instead.
    const queue = new JackdClient({ host, port: Number(port), autoReconnect: false })
    queue.socket.on('close', connectionClosed)

    if (command === 'put') {
        await queue.use('emails')
        console.log(`put ${await queue.put(body, { priority: 100, delay, ttr: 60 })}`)
    } else {
        await work(queue)
    }
    queue.socket.off('close', connectionClosed)
    await queue.disconnect()
}

async function work(queue) {
    let isStopping = false
    process.on('SIGTERM', () => { isStopping = true })

    await queue.watch('emails')
    await queue.ignore('default')
    while (!isStopping) {
        let job
        try {
            job = await queue.reserveWithTimeout(2) // so that an idle worker notices SIGTERM
        } catch (error) {
            if (error.code === 'TIMED_OUT') {
                continue
            }
            throw error
        }
        try {
            for (const recipient of job.payload.split(',')) {
                await sendEmail(recipient)
                await queue.touch(job.id) // restarts the TTR
            }
        } catch (error) {
            console.log(`job ${job.id} failed: ${error.message}`)
            await queue.use('coolbeans.errors')
            await queue.put(`error ${job.id} ${error.message}`)
            await queue.use('emails')
            const { pri: priority } = await queue.statsJob(job.id)
            await queue.release(job.id, { priority, delay: 0 }) // the tube's policy delays and limits the retries
            continue
        }
        await queue.delete(job.id)
    }
}

main(...process.argv.slice(2))
