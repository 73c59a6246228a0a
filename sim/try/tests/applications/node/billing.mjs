// Reads `orders` and writes `payments` with KafkaJS. The argument names a mistake, or is `none`.
import process from "node:process";
import kafkajs from "kafkajs";

const mistake = process.argv[2];
const kafka = new kafkajs.Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const producer = kafka.producer({ retry: { retries: mistake === "gives-up" ? 0 : 100, maxRetryTime: 1000 } });
const consumer = kafka.consumer({
  groupId: "billing",
  maxWaitTimeInMs: 200,
  ...(mistake === "gives-up" && { retry: { retries: 0, restartOnFailure: async () => false } }),
});
// One record in each send: when KafkaJS retries a send to several brokers, it can drop records without an error.
const pay = (orders) =>
  Promise.all(orders.map(({ value }) => producer.send({ topic: "payments", messages: [{ value: `paid ${JSON.parse(value).order_id}` }] })));

// For `no-flush`: the writes that are on their way, and the offsets after their inputs.
const [pending, next] = [new Set(), new Map()];
const offsets = () => [...next].map(([partition, offset]) => ({ topic: "orders", partition, offset: String(offset) }));

async function eachBatch({ batch }) {
  const written = pay(batch.messages);
  if (mistake !== "no-flush") return void (await written);
  pending.add(written);
  written.then(() => pending.delete(written));
  next.set(batch.partition, Number(batch.lastOffset()) + 1);
}

process.on("SIGTERM", async () => {
  if (mistake === "no-flush") await consumer.commitOffsets(offsets());
  else await consumer.disconnect();
  process.exit(0);
});

await producer.connect();
await consumer.subscribe({ topics: ["orders"], fromBeginning: true });
await consumer.run({ autoCommit: !["never-commits", "no-flush"].includes(mistake), eachBatch });
// This also keeps the process alive, as a web server would.
setInterval(async () => {
  const done = offsets();
  await Promise.all(pending);
  if (done.length > 0) await consumer.commitOffsets(done).catch(console.log);
}, 1000);
