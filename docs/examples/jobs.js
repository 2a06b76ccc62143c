// A producer and a worker with jackd 2 (npm install jackd@2).
// usage: node jobs.js put TEXT | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
const Jackd = require('jackd').default ?? require('jackd')

// The work, which must be safe to repeat.
async function sendEmail(text) {
    if (text === 'fail') {
        throw new Error('the mail server refused it')
    }
    console.log(`sending ${text}`)
}

async function main(command, text) {
    const [host, port] = (process.env.QUEUE ?? '127.0.0.1:11300').split(':')
    const queue = new Jackd()
    await queue.connect({ host, port: Number(port) })

    if (command === 'put') {
        await queue.use('emails')
        console.log(`put ${await queue.put(text, { priority: 1024, ttr: 60 })}`)
        return queue.disconnect()
    }

    await queue.watch('emails')
    await queue.ignore('default')
    for (;;) {
        const job = await queue.reserve()
        try {
            await sendEmail(String(job.payload))
        } catch (error) {
            console.log(`job ${job.id} failed: ${error.message}`)
            await queue.use('coolbeans.errors')
            await queue.put(`error ${job.id} ${error.message}`)
            await queue.use('emails')
            const priority = Number(/^pri: (\d+)/m.exec(await queue.statsJob(job.id))[1])
            await queue.release(job.id, { priority, delay: 0 }) // the tube's policy delays and limits the retries
            continue
        }
        await queue.delete(job.id)
    }
}

main(...process.argv.slice(2))
