import java.io.*;
import java.net.*;
import java.sql.*;
import java.util.*;

/** Serves the rows of a table in H2, one request at a time. An add counts after CHECKPOINT SYNC. A failure of H2 ends the server. */
public class Serve {
    public static void main(String[] arguments) throws Exception {
        Statement db = new org.h2.Driver().connect("jdbc:h2:./set", new Properties()).createStatement();
        db.execute("CREATE TABLE IF NOT EXISTS s (v INT)");
        ServerSocket listener = new ServerSocket(7000, 50, InetAddress.getByName(arguments.length > 0 ? arguments[0] : "0.0.0.0"));
        while (true) {
            try (Socket client = listener.accept()) {
                client.setSoTimeout(300);
                String request = new BufferedReader(new InputStreamReader(client.getInputStream())).readLine();
                if (request == null || !request.endsWith("}")) continue;
                List<Integer> values = new ArrayList<>();
                if (request.contains("\"add\"")) {
                    db.execute("INSERT INTO s VALUES (" + request.replaceAll(".*\"value\": *(\\d+).*", "$1") + ")");
                    db.execute("CHECKPOINT SYNC");
                    values = null;
                } else {
                    for (ResultSet rows = db.executeQuery("SELECT v FROM s"); rows.next(); ) values.add(rows.getInt(1));
                }
                client.getOutputStream().write(("{\"type\": \"ok\", \"value\": " + values + "}\n").getBytes());
            } catch (IOException closed) {
                continue;
            }
        }
    }
}
