import static com.google.protobuf.ByteString.copyFromUtf8;

import com.google.protobuf.ByteString;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import java.io.File;
import java.io.IOException;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import kv.v1.KvGrpc;
import kv.v1.KvOuterClass.*;
import kv.v1.KvOuterClass.Error;

/**
 * Puts, gets, compares and sets, transfers, and scans through one node or router.
 * docs/coding/grpc.md shows how to run it.
 */
public record Example(KvGrpc.KvBlockingStub stub) {
  private static final String NAMESPACE = "accounts";
  private static final int ATTEMPTS_MAX = 10;
  private static final Set<Status.Code> NO_REPLY =
      Set.of(Status.Code.UNAVAILABLE, Status.Code.DEADLINE_EXCEEDED, Status.Code.CANCELLED);
  private static final Metadata.Key<byte[]> ERROR =
      Metadata.Key.of("kv-error-bin", Metadata.BINARY_BYTE_MARSHALLER);

  public static void main(String[] args) {
    if (args.length != 4) fail("usage: Example HOST:PORT CA CERT KEY");
    try {
      var login = TlsChannelCredentials.newBuilder()
          .trustManager(new File(args[1]))
          .keyManager(new File(args[2]), new File(args[3]));
      // A reply has all siblings of a key, which can exceed the default of 4 MiB.
      var channel =
          Grpc.newChannelBuilder(args[0], login.build()).maxInboundMessageSize(18 << 20).build();
      new Example(KvGrpc.newBlockingStub(channel)).run();
      channel.shutdown();
    } catch (IOException | InterruptedException | StatusRuntimeException error) {
      fail(error.getMessage());
    }
  }

  private void run() throws IOException, InterruptedException {
    var ana = copyFromUtf8("account:ana");
    put(ana, "100");
    var read = call().get(GetRequest.newBuilder().setNamespace(NAMESPACE).setKey(ana).build());
    System.out.println("ana has " + read.getValue().toStringUtf8());

    var balance = String.valueOf(Long.parseLong(read.getValue().toStringUtf8()) + 20);
    if (compareAndSet(ana, read.getVersion(), balance))
      System.out.println("after a deposit, ana has " + balance);
    if (!compareAndSet(ana, read.getVersion(), "0"))
      System.out.println("a write with the old version is refused");

    var bob = copyFromUtf8("account:bob");
    put(bob, "0");
    var id = UUID.randomUUID().toString();
    for (int call = 0; call < 2; call++) // The second call changes nothing.
      if (!transfer(id, ana, bob, 50)) fail("ana has too little");

    // A scan returns keys in token order.
    var sorted = new TreeMap<String, String>();
    var scan = ScanRequest.newBuilder().setNamespace(NAMESPACE).setPrefix(copyFromUtf8("account:"));
    call().scan(scan.build()).forEachRemaining(page -> {
      for (var entry : page.getEntriesList())
        sorted.put(entry.getKey().toStringUtf8(), entry.getValue().toStringUtf8());
    });
    sorted.forEach((key, value) -> System.out.println(key + " = " + value));
  }

  private void put(ByteString key, String value) {
    call().put(PutRequest.newBuilder().setNamespace(NAMESPACE).setKey(key).setValue(copyFromUtf8(value)).build());
  }

  /** Writes the value if the key still has the version, and returns whether it did. */
  private boolean compareAndSet(ByteString key, ByteString version, String value)
      throws IOException, InterruptedException {
    return transact(Transaction.newBuilder()
        .setId(UUID.randomUUID().toString())
        .addConditions(Condition.newBuilder().setKey(key).setKind("version").setVersion(version))
        .addWrites(Write.newBuilder().setKey(key).setKind("put").setValue(copyFromUtf8(value))));
  }

  /**
   * Moves money if the payer has enough, and returns whether it did.
   * After an exception it may have applied, so repeat it only with the same id.
   */
  private boolean transfer(String id, ByteString payer, ByteString payee, long amount)
      throws IOException, InterruptedException {
    return transact(Transaction.newBuilder()
        .setId(id)
        .addConditions(Condition.newBuilder().setKey(payer).setKind(">=").setOperand(String.valueOf(amount)))
        .addWrites(Write.newBuilder().setKey(payer).setKind("add").setAmount(String.valueOf(-amount)))
        .addWrites(Write.newBuilder().setKey(payee).setKind("add").setAmount(String.valueOf(amount))));
  }

  /** Returns whether the conditions held. Its retries are safe, because an id applies once. */
  private boolean transact(Transaction.Builder transaction) throws IOException, InterruptedException {
    for (int attempt = 1; ; attempt++) {
      try {
        var request = TransactRequest.newBuilder().setNamespace(NAMESPACE).setTransaction(transaction);
        stub.withDeadlineAfter(2, TimeUnit.SECONDS).transact(request.build());
        return true;
      } catch (StatusRuntimeException failure) {
        var error = errorOf(failure);
        if (error.getCode().equals("KV_CONDITION_FAILED")) return false;
        if (!error.getRetryable() || attempt == ATTEMPTS_MAX) throw failure;
      }
      transaction.setRetry(true);
      Thread.sleep(100L * attempt);
    }
  }

  /** Returns the node's error. Without one, a call may be retried if it got no reply. */
  private static Error errorOf(StatusRuntimeException failure) throws IOException {
    var encoded = failure.getTrailers() == null ? null : failure.getTrailers().get(ERROR);
    if (encoded != null) return Error.parseFrom(encoded);
    return Error.newBuilder().setRetryable(NO_REPLY.contains(failure.getStatus().getCode())).build();
  }

  private KvGrpc.KvBlockingStub call() {
    return stub.withDeadlineAfter(30, TimeUnit.SECONDS);
  }

  private static void fail(String message) {
    System.err.println(message);
    System.exit(1);
  }
}
