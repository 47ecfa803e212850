import org.junit.Assert;
import org.junit.Test;

public class Coin {
    @Test
    public void broken() {
        Assert.fail("always");
    }

    @Test
    public void flaky() {
        Assert.assertTrue("tails", new java.security.SecureRandom().nextBoolean());
    }

    @Test
    public void sound() {}
}
